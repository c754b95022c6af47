"""Objects that peers use like local ones. An object is one function, and its first argument names a member.

So an object has one queue of calls, one ``at_once`` and one name for all rights. Each module uses only those above it:

    members     finds the public methods and properties of a class
    own_thread  runs all code of an object in one thread
    offering    an object of this node
    proxy       stands for the object of a peer
"""
