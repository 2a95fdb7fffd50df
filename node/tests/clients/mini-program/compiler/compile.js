// Compiles projects offline with miniprogram-ci. It runs as a child process, because the compiler's workers never end.
// Each message `{projectPath, type}` is answered with `{files}` or `{error}`.
'use strict';

const { createRequire } = require('node:module');
const path = require('node:path');

const ci = createRequire(path.resolve(process.env.YUNBASE_COMPILER_DIR || __dirname, 'package.json'))('miniprogram-ci');

process.on('disconnect', () => process.exit());
process.on('message', async (/** @type {{ projectPath: string, type: string }} */ { projectPath, type }) => {
  try {
    // Without `attr`, the compiler asks WeChat for the account's limits. It could not sign a request with this key.
    const attr = async () => ({ ...ci.DefaultProjectAttr, gameApp: type === 'miniGame' });
    const project = new ci.Project({ appid: 'wx0123456789abcdef', type, projectPath, privateKey: 'none', attr });
    const files = await ci.getCompiledResult({ project, setting: { useProjectConfig: true } });
    process.send?.({ files: Object.fromEntries(Object.entries(files).map(([name, content]) => [name, String(content)])) });
  } catch (error) {
    process.send?.({ error: /** @type {Error} */ (error).message });
  }
});
