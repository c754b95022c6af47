"""Tests of ``zyre.support``. The folder above has the helpers of all tests."""
