"""Sends files and folders to peers and groups: see ``node.files``.

The sender offers files, and the receiver requests their contents. So the receiver accepts, resumes and limits a
transfer by choosing its next request. All messages are requests of zyre.calls to the service ``zyre.files``.
"""

from zyre.files.incoming import Incoming
from zyre.files.outgoing import Outgoing
from zyre.files.service import Files, Inbox
from zyre.files.trash.batches import TrashedFile
from zyre.files.trash.restoring import Restored, Trash
from zyre.files.values import Offer, Progress

__all__ = ["Files", "Inbox", "Incoming", "Offer", "Outgoing", "Progress", "Restored", "Trash", "TrashedFile"]
