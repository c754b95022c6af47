"""Options for all requests of httpx."""

import ssl

from tests.support.patience import PATIENCE

#: No proxy, a deadline that scales with the machine, and no public authorities, which are slow to load.
LOCAL = {"trust_env": False, "timeout": PATIENCE, "verify": ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)}


def unlock(client, link):
    """Get the cookie for the files of a served folder, as a browser with the link does. Returns the status."""
    address, _, key = str(link).partition("#")
    return client.post(f"{address}zyre.link", content=key).status_code
