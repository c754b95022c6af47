"""Photos, films and other files on their way to pages."""
