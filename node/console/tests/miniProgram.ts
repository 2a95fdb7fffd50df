// Runs code that the console shows for Mini Programs, with the client that a node serves and a stand-in for `wx`.
import { createRequire } from 'node:module';
import { createContext, runInContext } from 'node:vm';

interface Phone {
  appid?: string;
  loginCode?: () => string;
}

const { createWx } = createRequire(import.meta.url)('../../tests/clients/mini-program/wx.js') as {
  createWx: (phone: Phone) => { phone: { close: () => void } };
};

/** Returns what `code` passes to `console.log`. `client` is the text of `wx-cloud.js`. */
export async function runInMiniProgram(client: string, code: string, phone: Phone = {}): Promise<unknown> {
  const wx = createWx(phone);
  try {
    const printed = await new Promise((log, error) => {
      const module = { exports: {} };
      const require = (path: string) => (path === './wx-cloud.js' ? module.exports : undefined);
      // Timers of the client must not keep the test's process alive.
      const later = (task: () => void, ms: number) => setTimeout(task, ms).unref();
      const every = (task: () => void, ms: number) => setInterval(task, ms).unref();
      const timers = { setTimeout: later, clearTimeout, setInterval: every, clearInterval };
      const globals = { wx, require, console: { log, error, warn: error }, ...timers };
      const context = createContext(globals);
      runInContext(`(module, exports) => {${client}\n}`, context)(module, module.exports);
      runInContext(code, context);
    });
    return JSON.parse(JSON.stringify(printed));
  } finally {
    wx.phone.close();
  }
}
