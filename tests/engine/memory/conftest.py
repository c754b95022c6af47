import pytest

from tests.systems.left_out import only_on_linux


class LinuxModule(pytest.Module):
    """Is left out before its import, which fails on other systems."""

    def collect(self):
        only_on_linux("has no memfd_create, so nodes share no memory (whole files)")
        return super().collect()


def pytest_pycollect_makemodule(module_path, parent):
    return LinuxModule.from_parent(parent, path=module_path)
