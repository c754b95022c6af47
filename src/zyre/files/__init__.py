"""Sends files and folders to peers and groups: see ``node.files``.

Transfers are driven by the receiver: the sender only offers files, and the receiver requests their contents. The
receiver can therefore accept, resume or throttle a transfer by choosing which request to send next. Each message is a
request (see ``zyre.requests``) to the service ``zyre.files``.
"""

from zyre.files.incoming import Incoming
from zyre.files.outgoing import Outgoing
from zyre.files.service import Files, Inbox
from zyre.files.trash.batches import TrashedFile
from zyre.files.trash.restoring import Restored, Trash
from zyre.files.values import Offer, Progress

__all__ = ["Files", "Inbox", "Incoming", "Offer", "Outgoing", "Progress", "Restored", "Trash", "TrashedFile"]
