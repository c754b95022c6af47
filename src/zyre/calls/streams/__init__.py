"""Streams: several replies to one request, which are the items of a generator.

    caller                      provider
    REQUEST, accepts a stream ─>  calls the function, and gets a generator
                           <─ STREAM     the request has its reply, so its timeout is over
    CREDIT ─>                     starts the generator, and runs it while there is credit
                           <─ ITEM ...
    CREDIT ─>                     when the program has read half of the window
                           <─ END or FAULT

ITEM, END and FAULT are reliable messages, which keep their order at any size. STREAM and CREDIT are best-effort, and a
side that waits repeats its one. If the other side does not know the stream any more, it says so. Thus no side waits
forever after a lost message, although a stream has no timeout.

    incoming   the items that have arrived for a caller, and its credit
    registry   the open streams of a node, and their messages
    reading    the iterators that a caller gets
    sending    runs a generator, and sends its items
"""
