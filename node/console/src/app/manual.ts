// Addresses in the manual that every node serves.
import { i18next } from '@/i18n';
import type { PageId } from './pages';

/** The page of the manual for each page of the console. */
export const GUIDES: Record<PageId, string> = {
  home: 'guides/console',
  data: 'guides/database',
  files: 'guides/files',
  functions: 'guides/functions',
  site: 'guides/sites',
  users: 'guides/auth-and-rules',
  wechat: 'guides/wechat',
  services: 'guides/ai',
  policy: 'guides/policies',
  logs: 'guides/debugging',
  metrics: 'operate/monitoring',
  cluster: 'operate/operations',
  backups: 'operate/backups',
  alerts: 'operate/alerts',
  doctor: 'operate/monitoring',
  access: 'guides/auth-and-rules',
  settings: 'guides/console',
};

/** The anchors in `reference/errors`, with the names of the errors that each explains. */
export const ERROR_SECTIONS: Record<string, string[]> = {
  '-501000': ['FUNCTION_NOT_FOUND'],
  '-501001': ['OUTCOME_UNKNOWN', 'RESOURCE_INSUFFICIENT', 'SYS_ERR'],
  '-501002': ['SERVER_TIMEOUT'],
  '-501003': ['EXCEED_REQUEST_LIMIT', 'EXCEED_RATELIMIT'],
  '-501004': ['EXCEED_CONCURRENT_REQUEST_LIMIT', 'FUNCTION_EXCEED_RESOURCE_LIMIT'],
  '-501005': ['INVALID_ENV'],
  '-502001': ['DATABASE_DUPLICATE_WRITE', 'DATABASE_TRANSACTION_CONFLICT', 'DATABASE_PARTIAL_WRITE'],
  '-502003': ['DATABASE_PERMISSION_DENIED'],
  '-502005': ['DATABASE_COLLECTION_NOT_EXIST'],
  '-503002': ['STORAGE_EXCEED_AUTHORITY'],
  '-503003': ['STORAGE_FILE_NONEXIST'],
  '-504002': ['FUNCTION_INVOCATION_FAILED', 'FUNCTION_STATUS_ABNORMAL', 'FUNCTION_MEMORY_LIMIT_EXCEEDED'],
  '-504003': ['FUNCTION_TIME_LIMIT_EXCEEDED'],
};

/** The address of a page of the manual, or of its table of contents, in the console's language. */
export const manualUrl = (name = ''): string => `/console/manual/${i18next.language === 'zh' ? 'zh-CN' : 'en'}/${name}`;

/** The address of the section that explains an error, if it is a common one. */
export function errorUrl(reason: string): string | undefined {
  const anchor = Object.keys(ERROR_SECTIONS).find((key) => ERROR_SECTIONS[key]?.includes(reason));
  return anchor && manualUrl(`reference/errors#${anchor}`);
}
