"""The files in which services keep their data, and the age of that data."""
