"""Delivers a program's whispers and shouts once and in order, or tells the receiver exactly what it has lost.

Each node numbers what it sends to a peer, and keeps it until the peer has acknowledged it. A batch of messages takes
one number. Acknowledgements are cumulative and lazy: most ride on the delivery reports that a peer sends anyway. After
a loss, the sender goes back to the first missing number (go-back-N, RFC 3366), so the receiver needs no reorder buffer.

The messages travel through the peer's ordinary send queue, which keeps them in order with requests, and applies
congestion control.

    entry      what takes one number; all receivers of a shout share it
    stream     the sender's state for one peer
    sender     sends, retransmits, and decides when a program must wait
    receiver   delivers in order, and asks senders to hold back
    waits      tells a program that waits for a slow receiver from one that hangs
    buffer     bounds the memory of all that waits for absent and slow peers
    absent     the shouts that absent subscribers will get when they return
    tails      tells a paused subscriber that its publisher has stopped without delivering all
    mixed      shouts to different groups in one entry
    reliable   adds receipts
"""
