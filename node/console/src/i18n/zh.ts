const files = import.meta.glob<object>('./zh/{access,cluster,common,enter,home,shell,ui}.json', {
  eager: true,
  query: '?first.json',
  import: 'default',
});

/** What the frame, the sign-in and the first page say, by page. */
export default Object.fromEntries(
  Object.entries(files).map(([path, words]) => [path.slice('./zh/'.length, -'.json'.length), words]),
);
