import problems from './problems.zh.json';

const files = import.meta.glob<object>(['./zh/*.json', '!./zh/{common,enter,home,shell,ui}.json'], {
  eager: true,
  query: '?rest.json',
  import: 'default',
});

/** What the other pages say, by page. */
export default Object.fromEntries([
  ...Object.entries(files).map(([path, words]) => [path.slice('./zh/'.length, -'.json'.length), words]),
  ['problems', problems],
]);
