// Confirms sign-ins to the console when the app is opened by one of the console's codes. It is a file of its own, so that
// other apps do not carry it.

/** The start of every scene that the cluster issues. */
const SCENE_PREFIX = 'yb.';

const TEXTS = {
  zh: {
    sign_in: '登录 yunbase 控制台',
    link: '绑定 yunbase 控制台',
    warning: '只有当二维码显示在你自己的浏览器中时，才可以继续。',
    number: '请输入浏览器显示的 4 位数字',
    done: '已确认，请回到浏览器。',
    wrong_number: '数字不正确。请在浏览器中重新获取二维码。',
    not_linked: '此微信号尚未绑定。请先用密码登录控制台并绑定。',
    linked_to_another: '此微信号已绑定其他管理员。',
    revoked: '浏览器已退出登录。',
    not_found: '二维码已过期。请在浏览器中重新获取。',
    already_exists: '二维码已被使用。请在浏览器中重新获取。',
  },
  en: {
    sign_in: 'Sign in to the yunbase console',
    link: 'Link to the yunbase console',
    warning: 'Continue only if the code is in your own browser.',
    number: 'Enter the 4 digits in the browser',
    done: 'Confirmed. Return to the browser.',
    wrong_number: 'The number is wrong. Display a new code in the browser.',
    not_linked: 'This WeChat account is not linked. Sign in to the console with a password, and link it there.',
    linked_to_another: 'This WeChat account is linked to another operator.',
    revoked: 'The browser has signed out.',
    not_found: 'The code has expired. Display a new one in the browser.',
    already_exists: 'The code has been used. Display a new one in the browser.',
  },
};

type Members = Record<string, unknown>;

/** Call it in the entry file. `url` is the address of the cluster, such as `https://api.example.com`. */
export function install({ url }: { url: string }): void {
  if (!/^https?:\/\/[^\s?#]+$/.test(url)) throw new Error(`install: \`url\` must be an address such as https://api.example.com, not ${url}`);
  let last: string | undefined;
  wx.onAppShow(({ query }) => {
    const scene: unknown = query.scene;
    // WeChat repeats the scene each time that the app returns to the foreground.
    if (typeof scene !== 'string' || !scene.startsWith(SCENE_PREFIX) || scene === last) return;
    last = scene;
    void confirm(url.replace(/\/+$/, ''), scene);
  });
}

async function confirm(url: string, scene: string): Promise<void> {
  const texts = wx.getAppBaseInfo().language.startsWith('zh') ? TEXTS.zh : TEXTS.en;
  const textOf = (name: unknown, otherwise: unknown) => (texts as Record<string, string | undefined>)[String(name)] ?? String(otherwise);
  let content: string;
  try {
    const { purpose, browser, from } = await post(url, 'describe', { scene });
    const title = textOf(purpose, '');
    // An editable dialog has no room for a message.
    if (!(await ask({ title, content: `${String(browser)} (${String(from)})\n${texts.warning}` })).confirm) return;
    const typed = await ask({ title: texts.number, editable: true });
    if (!typed.confirm) return;
    const { code } = await new Promise<WechatMiniprogram.LoginSuccessCallbackResult>((success, fail) => wx.login({ success, fail }));
    const { confirmed, state } = await post(url, 'confirm', { scene, code, number: typed.content.trim() });
    content = confirmed ? texts.done : textOf(state, state);
  } catch (failure) {
    const { error, error_description: description, errMsg } = failure as Members;
    content = textOf(error, description ?? errMsg ?? failure);
  }
  wx.showModal({ content, showCancel: false, success: () => undefined });
}

function ask(options: WechatMiniprogram.ShowModalOption): Promise<WechatMiniprogram.ShowModalSuccessCallbackResult> {
  return new Promise((success, fail) => wx.showModal({ ...options, success, fail }));
}

function post(url: string, route: string, data: Members): Promise<Members> {
  return new Promise((resolve, fail) => {
    wx.request<Members>({
      url: `${url}/auth/v1/console/${route}`,
      method: 'POST',
      data,
      success: ({ statusCode, data: body }) => {
        if (statusCode === 200) resolve(body);
        else fail(Object.assign(new Error(`HTTP ${statusCode}`), typeof body === 'object' ? body : {}));
      },
      fail,
    });
  });
}
