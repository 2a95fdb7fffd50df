// Builds dist/. With --check, fails if the committed files differ from a fresh build.
import { Buffer } from 'node:buffer';
import console from 'node:console';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import process from 'node:process';

import esbuild from 'esbuild';
import ts from 'typescript';

/** The client counts against the 2 MB that WeChat allows for a main package. */
const BYTES_MAX = 83_000;

/** Members whose names are shortened to save space. None may be stored, sent, quoted, or used by an app or another bundle. */
const INTERNAL = [
  'cancelTimer', 'credentials', 'deviceId', 'expectMessage', 'failures', 'firstSentAt', 'headerListeners', 'isChecking', 'keyLifeMs',
  'lastFailure', 'liveness', 'losses', 'metOverload', 'onWorkingChange', 'overloads', 'progressListeners', 'remainingMs', 'renewIfDue', 'renewal', 'replacementEnv',
  'retryAfterS', 'signInAnonymously', 'subscribers', 'transport', 'unlessAborted', 'validCredentials', 'wasHidden', 'working',
];

/** @param {string} file */
const read = (file) => readFileSync(file, 'utf8');
const { version } = JSON.parse(read('package.json'));
const banner = `/*! yunbase wx-cloud ${version} */\n`;

// The result is ES5, so WeChat's and the frameworks' compilers find nothing that needs a runtime library. esbuild cannot
// lower classes and async functions that far, so TypeScript does. Each async function costs about 200 bytes.
/** @param {string} entry */
function script(entry) {
  const bundle = esbuild.buildSync({
    entryPoints: [entry],
    bundle: true,
    format: 'esm',
    target: 'es2017',
    loader: { '.wxs': 'js' },
    write: false,
  });
  const compilerOptions = { target: ts.ScriptTarget.ES5, module: ts.ModuleKind.CommonJS };
  const lowered = ts.transpileModule(bundle.outputFiles[0].text, { compilerOptions });
  const mangleProps = new RegExp(`^(${INTERNAL.join('|')})$`);
  return esbuild.transformSync(lowered.outputText, { minify: true, mangleProps, format: 'cjs', target: 'es5' }).code;
}

const web = esbuild.buildSync({
  entryPoints: ['src/web/index.ts'],
  inject: ['src/web/wx.ts'],
  bundle: true,
  minify: true,
  format: 'iife',
  target: 'es2020',
  loader: { '.wxs': 'js' },
  write: false,
});

const files = {
  'dist/wx-cloud.js': banner + script('src/index.ts'),
  'dist/console-sign-in.js': banner + script('src/console-sign-in.ts'),
  'dist/check/index.js': banner + script('src/check/index.ts'),
  'dist/web.js': banner + web.outputFiles[0].text,
  'dist/wx-cloud.wxs': banner + read('src/views/file-url.wxs'),
  'dist/wx-cloud.d.ts': banner + ts.transpileDeclaration(read('src/index.ts'), {}).outputText,
};

const problems = [];
const bytes = Buffer.byteLength(files['dist/wx-cloud.js']);
if (bytes > BYTES_MAX) problems.push(`dist/wx-cloud.js has ${bytes} bytes; the limit is ${BYTES_MAX}`);
if (!read('../../Cargo.toml').includes(`\nversion = "${version}"\n`)) {
  problems.push(`package.json has version ${version}; set it to the version in the root Cargo.toml`);
}
for (const [file, text] of Object.entries(files)) {
  if (existsSync(file) && read(file) === text) continue;
  if (process.argv.includes('--check')) problems.push(`${file} is out of date; run \`client/js/run build\``);
  else writeFileSync(file, text);
}
for (const problem of problems) console.error(`error: ${problem}`);
if (problems.length > 0) process.exitCode = 1;
else console.log(`dist/wx-cloud.js: ${bytes} bytes`);
