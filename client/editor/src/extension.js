// The commands of the extension. WeChat DevTools loads extensions for VS Code 1.46, which has Node.js 12, so the files in
// this folder use no newer API or syntax. The lint configuration checks the syntax and the editor API.
'use strict';

const path = require('path');
const vscode = require('vscode');
const cli = require('./cli');
const { message } = require('./messages');
const { consoleUrl, functionName, projectOf } = require('./project');

/** @typedef {import('./project').Project} Project */

/** How the CLI ends the error of a request. */
const REQUEST_ID = /\[request ([^\s\]]+)\]$/;
/** Past calls to show before following. */
const PAST_CALLS = 20;

/** @param {vscode.Uri | undefined} uri */
function selectedFunction(uri) {
  if (!uri) throw new Error(message('error.noFolder'));
  const project = projectOf(uri);
  return { project, folder: uri.fsPath, name: functionName(project, uri.fsPath) };
}

/** @param {vscode.Uri | undefined} uri Absent in the command palette. */
async function selectedProject(uri) {
  if (uri) return projectOf(uri);
  const folders = vscode.workspace.workspaceFolders || [];
  if (folders.length === 0) throw new Error(message('error.noWorkspace'));
  const folder = folders.length === 1 ? folders[0] : await vscode.window.showWorkspaceFolderPick();
  return folder && projectOf(folder.uri);
}

/** @param {string} folder */
async function saveFilesIn(folder) {
  for (const document of vscode.workspace.textDocuments) {
    if (!document.isDirty || !document.uri.fsPath.startsWith(folder + path.sep)) continue;
    if (!(await document.save())) throw new Error(message('error.unsaved', document.uri.fsPath));
  }
}

/** @param {string} event */
function validateEvent(event) {
  try {
    JSON.parse(event);
    return undefined;
  } catch {
    return message('invoke.invalid');
  }
}

/**
 * Notifications turn `[text](command:...)` into a link, and an error may quote a function's output.
 * @param {string} text
 */
function withoutLinks(text) {
  return text.replace(/\]\(/g, '] (');
}

class Commands {
  constructor() {
    this.output = vscode.window.createOutputChannel('yunbase');
    this.logs = vscode.window.createOutputChannel(message('logs.channel'));
    this.status = vscode.window.createStatusBarItem();
    this.status.command = 'yunbase.stopLogs';
    this.status.tooltip = message('command.stopLogs');
    /** @type {Map<string, string>} The last event by folder. It may hold personal data, so it is not stored. */
    this.events = new Map();
    /** @type {Set<cli.Run>} */
    this.runs = new Set();
    /** @type {cli.Run | undefined} */
    this.following = undefined;
  }

  /** @param {vscode.Uri} [uri] */
  async deploy(uri) {
    const { project, folder, name } = selectedFunction(uri);
    await saveFilesIn(folder);
    const args = ['fn', 'deploy', '--output=table', `--name=${name}`, '--', folder];
    if (await this.run(project, message('deploy.running', name), args)) {
      vscode.window.showInformationMessage(message('deploy.done', name));
    }
  }

  /** @param {vscode.Uri} [uri] */
  async invoke(uri) {
    const { project, folder, name } = selectedFunction(uri);
    const event = await vscode.window.showInputBox({
      prompt: withoutLinks(message('invoke.prompt', name)),
      value: this.events.get(folder) || '{}',
      validateInput: validateEvent,
      ignoreFocusOut: true,
    });
    if (event === undefined) return;
    this.events.set(folder, event);
    await this.run(project, message('invoke.running', name), ['fn', 'invoke', '--output=json', '--data=-', '--', name], event);
  }

  /** @param {vscode.Uri} [uri] */
  async followLogs(uri) {
    const { project, name } = selectedFunction(uri);
    this.stopLogs();
    const args = ['fn', 'logs', '--output=table', '--follow', `--limit=${PAST_CALLS}`, '--', name];
    const run = cli.start(project, args, (text) => this.following === run && this.logs.append(text));
    this.following = run;
    this.logs.clear();
    this.logs.appendLine(message('logs.following', name));
    this.logs.show(true);
    this.status.text = `$(debug-stop) ${message('logs.following', name)}`;
    this.status.show();
    try {
      await run.done;
    } finally {
      if (this.following === run) this.stopLogs();
    }
  }

  stopLogs() {
    if (this.following) this.following.stop();
    this.following = undefined;
    this.status.hide();
  }

  /** @param {vscode.Uri} [uri] */
  async openConsole(uri) {
    const project = await selectedProject(uri);
    if (project) await vscode.env.openExternal(vscode.Uri.parse(consoleUrl(project)));
  }

  /**
   * @param {vscode.Uri} [uri]
   * @param {string} [requestId] Asked for if absent.
   */
  async showTrace(uri, requestId) {
    const project = await selectedProject(uri);
    if (!project) return;
    const id = (requestId || (await vscode.window.showInputBox({ prompt: message('trace.prompt'), ignoreFocusOut: true })) || '').trim();
    if (id) await this.run(project, message('trace.running', id), ['trace', '--output=table', '--', id]);
  }

  /**
   * Runs the CLI with a progress notification, and returns false if the user cancels it.
   * @param {Project} project
   * @param {string} title
   * @param {string[]} args
   * @param {string} [input]
   */
  run(project, title, args, input) {
    const options = { location: vscode.ProgressLocation.Notification, title: withoutLinks(title), cancellable: true };
    return vscode.window.withProgress(options, (_, cancellation) => {
      const run = cli.start(project, args, (text) => this.output.append(text), input);
      this.output.appendLine(`\n${title}`);
      this.output.show(true);
      this.runs.add(run);
      cancellation.onCancellationRequested(run.stop);
      return run.done.finally(() => this.runs.delete(run));
    });
  }

  /**
   * Shows an error. If it names a request, it offers that request's trace.
   * @param {string} text
   * @param {vscode.Uri | undefined} uri
   * @param {boolean} offersTrace
   */
  async report(text, uri, offersTrace) {
    const request = offersTrace ? REQUEST_ID.exec(text) : null;
    const buttons = request ? [message('trace.button')] : [];
    const pressed = await vscode.window.showErrorMessage(withoutLinks(text), ...buttons);
    if (pressed && request) await this.showTrace(uri, request[1]).catch((error) => this.report(error.message, uri, false));
  }

  dispose() {
    this.stopLogs();
    for (const run of this.runs) run.stop();
    for (const part of [this.output, this.logs, this.status]) part.dispose();
  }
}

/** @param {vscode.ExtensionContext} context */
function activate(context) {
  const commands = new Commands();
  context.subscriptions.push(commands);
  for (const name of /** @type {const} */ (['deploy', 'invoke', 'followLogs', 'stopLogs', 'openConsole', 'showTrace'])) {
    const handler = async (/** @type {vscode.Uri | undefined} */ uri) => {
      try {
        // Editors older than VS Code 1.56 have no workspace trust.
        if (Reflect.get(vscode.workspace, 'isTrusted') === false) throw new Error(message('error.untrusted'));
        await commands[name](uri);
      } catch (error) {
        await commands.report(/** @type {Error} */ (error).message, uri, name === 'invoke');
      }
    };
    context.subscriptions.push(vscode.commands.registerCommand(`yunbase.${name}`, handler));
  }
}

module.exports = { activate };
