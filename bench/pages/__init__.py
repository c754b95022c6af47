"""A sign-up list with zyre, Socket.IO, PartyKit and Yjs: ``python -m bench.pages``."""
