"""Functions that peers call like local ones. A function is a service, and its arguments are JSON.

Each module uses only the modules above it:

    wire            the header that lists a node's functions, the arguments of a call, and descriptions
    directory       which peer offers which function
    arguments       encodes and decodes the frame with a call's arguments
    parameters      checks and converts arguments and results by their annotations
    own_exceptions  encodes an exception, and rebuilds it as the caller's own class
    offering        the functions of this node
    providers       finds the providers for a call, or waits for one
    calling         sends a call, and returns its result
    async_call      a call in asyncio and trio
"""
