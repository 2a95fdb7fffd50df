/** The most operations that a node lists at once. */
export const LIMIT_MAX = 1_000;

/** A search with a filter or by size reads the collection's whole history. */
export const SEARCH_MS = 60_000;
