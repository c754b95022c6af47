"""Files that belong together, and files that never rest.

Usually each file is sent by itself, when it has not changed for a second. That would break a database or a git
repository, and a log would never be sent. So ``sending`` reports such files from one moment, of which ``snapshots``
keeps a copy for the peers, and ``receiving`` changes a repository only when all its new files are here.
"""
