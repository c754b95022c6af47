"""Files that browsers get or bring: the HTML and scripts of a site, uploads and downloads, photos and films."""
