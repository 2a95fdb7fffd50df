// A mock of the parts of the `vscode` API that the extension uses. It records what a user would see.
'use strict';

const Module = require('node:module');
const path = require('node:path');

/**
 * Activates an unpacked extension in a new mock editor.
 * @param {string} extension
 * @param {{root: string, settings: Record<string, string>, language?: string, isTrusted?: boolean}} options
 */
function openEditor(extension, { root, settings, language = 'en', isTrusted }) {
  /** @type {Map<string, (uri?: {fsPath: string}) => Promise<void>>} */
  const commands = new Map();
  /** @type {{dispose(): void}[]} */
  const subscriptions = [];
  const editor = {
    commands,
    settings,
    /** @type {Record<string, string>} The text of each output channel. */
    channels: {},
    /** @type {string[]} */
    infos: [],
    /** @type {string[]} */
    errors: [],
    /** @type {string[]} */
    openedUrls: [],
    /** @type {object[]} */
    documents: [],
    /** @type {import('vscode').InputBoxOptions[]} */
    prompts: [],
    /** @type {string | undefined} What the user types into an input box. */
    input: undefined,
    pressesButtons: false,
    isStatusVisible: false,
    /** Presses Cancel in the last progress notification. */
    cancel: () => {},
    /** @type {(name: string, folder?: string) => Promise<void> | undefined} */
    run: (name, folder) => commands.get(`yunbase.${name}`)?.(folder ? { fsPath: path.join(root, folder) } : undefined),
    close: () => subscriptions.forEach((subscription) => subscription.dispose()),
  };

  const dispose = () => {};
  const workspaceFolder = { uri: { fsPath: root } };
  /** @type {Record<string, Record<string, ((...args: any[]) => unknown) | object | string | number | boolean | undefined>>} */
  const vscode = {
    ProgressLocation: { Notification: 15 },
    Uri: { parse: (url) => url },
    env: { language, openExternal: async (url) => editor.openedUrls.push(url) },
    commands: { registerCommand: (id, handler) => commands.set(id, handler) && { dispose } },
    workspace: {
      isTrusted,
      textDocuments: editor.documents,
      workspaceFolders: [workspaceFolder],
      getWorkspaceFolder: () => workspaceFolder,
      getConfiguration: () => ({ get: (/** @type {string} */ key) => settings[key] ?? '' }),
    },
    window: {
      createOutputChannel(name) {
        const clear = () => (editor.channels[name] = '');
        const append = (/** @type {string} */ text) => (editor.channels[name] += text);
        clear();
        return { append, appendLine: (/** @type {string} */ text) => append(`${text}\n`), clear, show() {}, dispose };
      },
      createStatusBarItem: () => ({ show: () => (editor.isStatusVisible = true), hide: () => (editor.isStatusVisible = false), dispose }),
      showInformationMessage: async (text) => void editor.infos.push(text),
      async showErrorMessage(text, button) {
        editor.errors.push(text);
        return editor.pressesButtons ? button : undefined;
      },
      async showInputBox(options) {
        editor.prompts.push(options);
        return editor.input;
      },
      withProgress: async (_, task) => task({}, { onCancellationRequested: (/** @type {() => void} */ stop) => (editor.cancel = stop) }),
    },
  };

  // Like VS Code, intercept `require('vscode')`.
  const load = Reflect.get(Module, '_load');
  Reflect.set(Module, '_load', (/** @type {unknown[]} */ ...args) => (args[0] === 'vscode' ? vscode : load(...args)));
  try {
    for (const file of Object.keys(require.cache)) if (file.startsWith(extension)) delete require.cache[file];
    require(extension).activate({ subscriptions });
  } finally {
    Reflect.set(Module, '_load', load);
  }
  return editor;
}

module.exports = { openEditor };
