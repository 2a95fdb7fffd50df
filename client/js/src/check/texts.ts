// The texts of the phone check.

export type Text = readonly [english: string, chinese: string];
export type Step = keyof typeof STEPS;
export type Remedy = keyof typeof REMEDIES;

export const STEPS = {
  device: ['Device', '设备'],
  client: ['Replacement of wx.cloud', '替换 wx.cloud'],
  address: ['Server address', '服务器地址'],
  server: ['Connection', '连接'],
  domains: ['Domain lists', '合法域名'],
  signIn: ['Sign-in', '登录'],
  query: ['Query', '数据库查询'],
  watch: ['Watch', '实时监听'],
  function: ['Function', '云函数'],
  upload: ['Upload', '上传文件'],
  picture: ['Picture', '显示图片'],
  download: ['Download', '下载文件'],
  cleanup: ['Deletion of the test file', '删除测试文件'],
} as const;

export const STATES = {
  waiting: ['Waiting', '等待中'],
  passed: ['Passed', '通过'],
  warning: ['Warning', '注意'],
  failed: ['Failed', '失败'],
  skipped: ['Not tried', '未检查'],
} as const;

export const SUMMARIES = {
  waiting: ['Checking. Keep this page open.', '正在检查，请不要离开本页。'],
  passed: ['All checks passed.', '全部检查通过。'],
  warning: ['Nothing failed, but read the warnings.', '没有失败项，但请查看标有“注意”的项目。'],
  failed: ['Some checks failed. Begin with the first.', '有检查未通过，请从第一个失败项开始处理。'],
  released: ['This page works only in development and trial versions.', '本页仅在开发版和体验版中可用。'],
  again: ['Check again', '重新检查'],
} as const;

export const REMEDIES = {
  notPhone: ['This is not a phone. Click Preview in WeChat DevTools, and scan the code.', '当前设备不是手机。请在微信开发者工具中点击“预览”，再用手机扫码。'],
  debugging: [
    'With debugging on, WeChat checks neither domains nor certificates. Turn it off in the ··· menu, and open this page again.',
    '打开调试时，微信不校验域名和证书。请在右上角“···”菜单中关闭调试，再重新打开本页。',
  ],
  install: [
    'Run `yunbase migrate` again, and keep the install call first in app.js. If the log says that wx.cloud is read-only, use the object that install() returns.',
    '请重新运行 `yunbase migrate`，并让 install 调用位于 app.js 的最前面。如果日志提示 wx.cloud 只读，请改用 install() 返回的对象。',
  ],
  loopback: [
    "On a phone, this address is the phone itself. Put the server's HTTPS address in the install call. For development, use the address that `yunbase dev --lan` prints, and turn debugging on.",
    '在手机上，该地址指向手机自己。请在 install 调用中填写服务器的 HTTPS 地址。开发时可使用 `yunbase dev --lan` 输出的地址，并打开调试。',
  ],
  address: [
    'For a release, the install call needs https:// and a domain with an ICP filing. Use no IP address, and leave out :443.',
    '正式版的 install 调用须使用 https:// 和已备案的域名。不要使用 IP 地址，也不要写 :443。',
  ],
  domains: [
    "On WeChat's platform, add the address under 开发管理 → 开发设置 → 服务器域名. It belongs in request, uploadFile, downloadFile and socket; a `files_url` belongs in downloadFile. Then delete the app from the phone, and scan a new code.",
    '请在微信公众平台的“开发管理 → 开发设置 → 服务器域名”中添加该地址：request、uploadFile、downloadFile 和 socket 都要填写，`files_url` 须填入 downloadFile。然后在手机上删除本小程序，重新扫码。',
  ],
  certificate: [
    'The phone rejects the TLS connection. Serve the full chain (fullchain.pem) of a current certificate from a public authority for this domain, with TLS 1.2 enabled. A browser may accept an incomplete chain.',
    '手机拒绝了 TLS 连接。请使用公共机构为该域名签发且未过期的证书，配置完整证书链（fullchain.pem），并启用 TLS 1.2。浏览器能打开不代表证书链完整。',
  ],
  name: ["The domain cannot be resolved. Check its spelling, its DNS record and the phone's network.", '域名无法解析。请检查拼写、DNS 记录和手机的网络。'],
  offline: ['The phone lost its connection. Join a network, keep this page open, and check again.', '手机的网络已中断。请连接网络，停留在本页，再重新检查。'],
  unreachable: [
    'Check that the node runs, that the firewall and the security group admit the port, and that the domain has an ICP filing. A LAN address needs the same Wi-Fi and, on iOS, the Local Network permission for WeChat.',
    '请确认节点正在运行、防火墙和安全组已放行该端口、域名已备案。使用局域网地址时，手机须连接同一 Wi-Fi，iOS 还须允许微信访问“本地网络”。',
  ],
  notReady: ["A proxy answers, but cannot reach the node. Run `yunbase status`, and check the proxy's target.", '代理有响应，但连不上节点。请运行 `yunbase status`，并检查代理的目标地址。'],
  otherSite: [
    'Something other than yunbase answers. Check the address and the ICP filing, and make the proxy pass all paths to the node.',
    '响应不是来自 yunbase。请检查地址和备案状态，并让代理把所有路径转发给节点。',
  ],
  environment: [
    'The app names no environment of this cluster. Run `yunbase deploy`, which adds old names as aliases, or set `env` in the install call.',
    '小程序没有指定该集群中的环境。请运行 `yunbase deploy`，把旧环境名添加为别名，或在 install 调用中设置 `env`。',
  ],
  secret: [
    "The AppSecret is missing, wrong or frozen. Get a valid one on WeChat's platform, and run `yunbase wechat set APPID --secret-file FILE`.",
    'AppSecret 未保存、不正确或已冻结。请在微信公众平台获取有效的 AppSecret，再运行 `yunbase wechat set APPID --secret-file FILE`。',
  ],
  allowlist: [
    "On WeChat's platform, add the public IP address of every node under 开发管理 → 开发设置 → IP 白名单.",
    '请在微信公众平台的“开发管理 → 开发设置 → IP 白名单”中添加每个节点的公网出口 IP。',
  ],
  appid: ["WeChat gave no valid login code. Put your Mini Program's AppID in project.config.json, and preview again.", '微信没有给出有效的登录凭证。请在 project.config.json 中填写你的 AppID，再重新预览。'],
  outbound: ['The server cannot reach api.weixin.qq.com. Check its DNS, and allow outgoing connections to port 443.', '服务器连不上 api.weixin.qq.com。请检查服务器的 DNS，并放行 443 端口的出站连接。'],
  signInPolicy: ['Run `yunbase policy set sign_in.wechat=true`.', '请运行 `yunbase policy set sign_in.wechat=true`。'],
  developmentUser: [
    'The function ran, but as a user of `yunbase dev`, so sign-in through WeChat was not tested. Run `yunbase wechat set APPID --secret-file FILE`.',
    '云函数已运行，但调用者是 `yunbase dev` 的开发用户，因此尚未验证微信登录。请运行 `yunbase wechat set APPID --secret-file FILE`。',
  ],
  deploy: [
    'Run `yunbase deploy` for the server and the environment shown above. It creates the collection and the function of this check.',
    '请对上面显示的服务器和环境运行 `yunbase deploy`，它会创建本检查所用的集合和云函数。',
  ],
  invokeRule: [
    'The policy refuses the call. Run `yunbase policy set "invoke.yunbase-check=auth.loginType == \'WECHAT\'"`.',
    '环境策略拒绝了调用。请运行 `yunbase policy set "invoke.yunbase-check=auth.loginType == \'WECHAT\'"`。',
  ],
  runtime: [
    'Read `yunbase fn logs yunbase-check`, and run `yunbase doctor`. The server may need `yunbase fn setup`.',
    '请查看 `yunbase fn logs yunbase-check`，并运行 `yunbase doctor`。服务器上可能还需要运行 `yunbase fn setup`。',
  ],
  socket: [
    'The proxy or CDN must pass WebSockets on /realtime. In nginx, set `proxy_http_version 1.1`, and pass the Upgrade and Connection headers. `yunbase doctor` tests this.',
    '代理或 CDN 须转发 /realtime 的 WebSocket。nginx 须设置 `proxy_http_version 1.1`，并转发 Upgrade 和 Connection 请求头。可用 `yunbase doctor` 验证。',
  ],
  fileRules: [
    'The rules for files refuse this. If that is intended, keep them, and try a picture in the app instead. Otherwise see `yunbase rules denials`.',
    '文件的安全规则拒绝了该操作。如果这符合预期，请保留规则，改在小程序中查看一张图片；否则请查看 `yunbase rules denials`。',
  ],
  fileProxy: [
    "The proxy or CDN must pass /storage/ and its query unchanged. Remove its own rules for .png files, and let hotlink protection admit servicewechat.com. Also check that the rules let users read their files.",
    '代理或 CDN 须原样转发 /storage/ 及其查询参数。请删除其中针对 .png 文件的规则，并在防盗链中放行 servicewechat.com。另请确认安全规则允许用户读取自己的文件。',
  ],
  pageData: [
    'The client could not extend Page, which some plugins prevent. Convert cloud:// ids with fileUrl() before you show them.',
    '客户端无法扩展 Page（某些插件会阻止）。请先用 fileUrl() 转换 cloud:// 文件 ID，再显示。',
  ],
  leftover: ['The test file is still stored. Delete the folder yunbase-check in the console.', '测试文件仍在云存储中。请在控制台中删除 yunbase-check 目录。'],
  doctor: ['Run `yunbase doctor`, and look for the failed request in the traces of the console.', '请运行 `yunbase doctor`，并在控制台的调用链中查找失败的请求。'],
} as const;
