// Under this name, the server sends the texts of a page in the language of the browser: see files/languages.py.
export {};
