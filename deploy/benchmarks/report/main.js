// Turns measurements into tables. Usage: main.js save FOLDER SUITE BINARY <JSON_LINES | summary FOLDER | publish FOLDER DOCS
'use strict';

const fs = require('node:fs');
const { buildOf, buildWarnings } = require('./build');
const { chart } = require('./chart');
const { hasSection, paragraphs, replaceSection } = require('./markdown');
const { Results } = require('./results');
const { summaryTable } = require('./summary');

const SUITES = ['apps', 'http', 'stream', 'documents', 'files', 'functions', 'web', 'thumbnails', 'import', 'memory', 'move', 'deploy', 'pull', 'traces', 'undo', 'busy-day', 'years', 'grown-shop', 'faults', 'sweep'];
const CHART_FILE = 'benchmarks.svg';

/** @type {(folder: string, suite: string) => import('./results').Report & {runs: import('./results').Run[]}} */
function readReport(folder, suite) {
  const runs = JSON.parse(fs.readFileSync(`${folder}/${suite}.json`, 'utf8'));
  return { runs, ...require(`../suites/${suite}`).report(new Results(runs)) };
}

/** @param {string} folder */
function readAll(folder) {
  const saved = SUITES.filter((suite) => fs.existsSync(`${folder}/${suite}.json`));
  if (!saved.length) throw new Error(`there are no results in ${folder}`);
  return saved.map((suite) => ({ suite, ...readReport(folder, suite) }));
}

/** @type {Record<string, (...parameters: string[]) => void>} */
const COMMANDS = {
  save(folder, suite, binary) {
    const runs = fs.readFileSync(0, 'utf8').trim().split('\n').map((line) => JSON.parse(line));
    const { version, ...build } = buildOf(binary);
    runs.push({ name: 'version', value: version, ...build });
    fs.writeFileSync(`${folder}/${suite}.json`, `${JSON.stringify(runs, null, 2)}\n`);
    console.log(readReport(folder, suite).printed);
  },

  summary(folder) {
    const rows = readAll(folder).flatMap((report) => report.rows);
    fs.writeFileSync(`${folder}/summary.md`, `${summaryTable(rows)}\n`);
    fs.writeFileSync(`${folder}/${CHART_FILE}`, chart(rows));
    if (rows.length) console.log(`\n${summaryTable(rows)}\n`);
    console.error(`the results are in ${folder}`);
  },

  publish(folder, docs) {
    const reports = readAll(folder);
    const file = `${docs}/benchmarks.md`;
    let page = fs.readFileSync(file, 'utf8');
    const published = reports.filter(({ sections }) => Object.keys(sections).some((name) => hasSection(page, name)));
    for (const warning of buildWarnings(published)) console.error(`warning: ${warning}`);
    for (const [name, text] of reports.flatMap(({ sections }) => Object.entries(sections))) {
      if (!text) continue;
      if (hasSection(page, name)) page = replaceSection(page, name, text);
      else console.error(`skipped ${name}: the page has no block for it`);
    }
    // Without a block, the page would give neither the build nor the method of a suite's rows.
    const rows = reports.filter(({ suite }) => hasSection(page, suite)).flatMap((report) => report.rows);
    const summary = paragraphs(`![Bar chart of the ratios in the table below](${CHART_FILE})`, summaryTable(rows));
    if (rows.length) page = replaceSection(page, 'summary', summary);
    fs.writeFileSync(file, page);
    if (rows.length) fs.writeFileSync(`${docs}/${CHART_FILE}`, chart(rows));
    console.error(`updated ${file}`);
  },
};

try {
  COMMANDS[process.argv[2]](...process.argv.slice(3));
} catch (error) {
  console.error(`error: ${/** @type {Error} */ (error).message}`);
  process.exitCode = 1;
}
