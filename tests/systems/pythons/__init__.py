"""Other builds of Python on this computer, and Pythons that lack optional parts."""
