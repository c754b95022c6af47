// Lets TypeScript accept the import of a style sheet.
export {};
