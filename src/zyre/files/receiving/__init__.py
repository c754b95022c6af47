"""The parts of an ``Incoming`` transfer. Each uses only earlier ones: ``status``, ``sender``, ``target``, ``sharing``,
``planning``, ``fetching``."""
