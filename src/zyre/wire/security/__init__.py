"""Messages about keys: authentication, new keys and revocations."""
