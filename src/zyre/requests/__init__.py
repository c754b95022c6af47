"""Remote procedure calls (RPC): requests to a peer or a group, and their replies.

Each module uses only the modules above it:

    wire               the first frame of a request or reply
    tracing            spans of OpenTelemetry
    values             the objects that applications see: Request, Reply
    json_readers       what pages and devices can read; ``readable`` loads it on demand
    too_large          the errors for a request or reply that was refused for its size
    pending            requests of this node that wait for replies
    silent_peers       keeps requests open while the process of a silent peer runs
    incoming_requests  the services of this node, and the requests for them
    nested_requests    the requests that a service makes, and their chain of callers
    cancellation       tells a function whether its result is still needed
    stuck_calls        finds calls that hang, and requests that can never begin
    incoming_streams   the items that have arrived for a caller, and its credit
    open_streams       the streams of this node, and their messages
    dispatcher         handles the messages of requests and replies, and runs services in threads
    outgoing_requests  sending requests, and waiting for their replies
    async_requests     the replies of a group in asyncio and trio
    deferred_answers   a request to a group that a new AsyncNode sends later
    balancing          chooses among the peers that can answer a request, and fails over
    async_services     running services in asyncio and trio
    stream_items       the iterators over a stream of replies
    outgoing_streams   runs a generator, and sends its items
"""
