"""Finds out, together with another node, why the two nodes do not see each other. Used by ``zyre doctor``.

In an examination, both nodes (the two ends) examine the path between them at the same time. The end that asked compares
the two reports:

    report.py        what one end knows about itself, and has observed
    judgement.py     compares both reports, and names the culprit; a pure function
    walls.py         causes in the shape of the network: NATs, missing routes, radio range, VPNs
    views.py         the list of each node's peers, and the paths that follow from them
    survey.py        collects these lists
    computer.py      whether this computer routes, or seems to be behind a NAT
    machine.py       the protocol: requests, replies, and their forwarding by a third node; a state machine
    proofs.py        how paired computers recognise each other without a connection
    messages.py      the encoding of these messages
    examination.py   which test datagrams an end sends, and what those that arrive mean
    probe_sockets.py the sockets of an examination
    service.py       connects all of this with a node
    consultation.py  the steps of ``zyre doctor``, with and without a peer

Every node with extensions takes part when a paired one asks. It imports this package on the first request.
"""
