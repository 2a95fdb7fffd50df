// Functions to begin with: the same as those of `yunbase fn new`.
import type { SourceFile } from '@/api/types';
import database from '../../../../commands/project/src/functions/templates/database.js?raw';
import hello from '../../../../commands/project/src/functions/templates/hello.js?raw';
import http from '../../../../commands/project/src/functions/templates/http.js?raw';
import login from '../../../../commands/project/src/functions/templates/login.js?raw';
import timer from '../../../../commands/project/src/functions/templates/timer.js?raw';
import { bytesOf } from './code/compare';

const CODE = { hello, database, http, timer, login };

export type Template = keyof typeof CODE;
export const TEMPLATES = Object.keys(CODE) as Template[];

/** Version of the SDK that nodes have loaded already. */
const SDK_VERSION = '^4.0.0';

function triggers(template: Template, name: string): object[] {
  if (template === 'http') return [{ type: 'http', path: `/${name}` }];
  if (template === 'timer') return [{ name: 'nightly', type: 'timer', config: '0 0 3 * * * *' }];
  return [];
}

/** The comments of the templates in Chinese, by their first words. A unit test fails for a comment that is missing here. */
const CHINESE_COMMENTS = [
  ['Runs a database operation', '执行数据库操作；如果集合不存在，先创建集合再重试。'],
  ['A concurrent call may create', '并发的调用可能抢先创建了集合。如果集合仍不存在，第二次尝试会报错。'],
  ['Adds a note', '为调用者添加一条笔记，并返回其最新的笔记。可以用 { "name": "Ann" } 或 { "text": "买茶叶" } 测试。'],
  ['Only WeChat users have', '只有微信用户才有 OPENID，其他用户有 TCB_UUID。从命令行和控制台添加的笔记没有所有者。'],
  ['Answers requests for the path', '响应 config.json 中所配路径的 HTTP 请求，不限请求方法。'],
  ['Who calls is known', '这里取得的调用者身份是可信的，客户端无法伪造。'],
  ['Removes old notes', '删除过期的笔记。触发时间在 config.json 中配置：秒 分 时 日 月 星期 年。'],
] as const;

function inChinese(code: string): string {
  return code.replace(
    /^( *\/\/ )(.*)/gm,
    (_, lead: string, comment: string) => lead + (CHINESE_COMMENTS.find(([start]) => comment.startsWith(start))?.[1] ?? comment),
  );
}

/** The files of a new function, with comments in `language`. */
export function templateFiles(template: Template, name: string, language: string): SourceFile[] {
  const manifest = {
    name: name.toLowerCase(),
    version: '1.0.0',
    private: true,
    main: 'index.js',
    dependencies: { 'wx-server-sdk': SDK_VERSION },
  };
  const texts = {
    'config.json': `${JSON.stringify({ triggers: triggers(template, name) }, null, 2)}\n`,
    'index.js': language === 'zh' ? inChinese(CODE[template]) : CODE[template],
    'package.json': `${JSON.stringify(manifest, null, 2)}\n`,
  };
  return Object.entries(texts).map(([path, text]) => ({ path, text, bytes: bytesOf(text) }));
}
