"""Rights: the links to a site, their end, and the other computers that may share in the site."""
