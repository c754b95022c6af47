"""Tests of the computer that serves the pages: its terminal, Wi-Fi, household and neighbours."""
