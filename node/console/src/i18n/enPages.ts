const files = import.meta.glob<object>(['./en/*.json', '!./en/{common,enter,home,shell,ui}.json'], {
  eager: true,
  query: '?rest.json',
  import: 'default',
});

/** What the other pages say, by page. */
export default Object.fromEntries(
  Object.entries(files).map(([path, words]) => [path.slice('./en/'.length, -'.json'.length), words]),
);
