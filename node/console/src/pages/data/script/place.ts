/** The segment of the script page. No collection has this name, because none begins with `$`. */
export const SCRIPT = '$script';
