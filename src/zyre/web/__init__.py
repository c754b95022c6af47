"""Serves pages to phones and browsers. The pages join the cluster as *guests*: peers that this node represents.

    with zyre.Node("teacher", groups=["CLASS"]) as node, zyre.web.serve(node, "my-page/", groups=["CLASS"]) as site:
        print(site.qr, site.url)

See docs/reference/web.md. Needs the extra ``web``.
"""

try:
    from zyre.web.access.invitation import Invitation
    from zyre.web.limits import WebLimits
    from zyre.web.site.page import Caller, Obstacle, Page, Refusal
    from zyre.web.site.server import Link, Site, app, serve
except ModuleNotFoundError as error:
    from zyre.support.installation import missing_module

    raise ImportError(f"zyre.web needs {missing_module(error.name, 'web')}") from error

__all__ = ["Caller", "Invitation", "Link", "Obstacle", "Page", "Refusal", "Site", "WebLimits", "app", "serve"]
