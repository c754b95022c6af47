"""What shared folders must know about the files of other programs: git, SQLite and office programs."""
