"""Hooks with which PyInstaller freezes programs that use zyre. It finds them by an entry point."""

import os


def hook_folders() -> list[str]:
    return [os.path.dirname(__file__)]
