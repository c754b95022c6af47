"""Messages with which nodes find each other: beacons, introductions and gossip."""
