import type { StoredFile } from '../../src/api/types.ts';
import type { Answers } from '../fake.ts';
import { status } from '../status.ts';
import type { View } from './index.ts';

const HOUR_MS = 3_600_000;
const HOSTILE = '<img src=x onerror=alert(1)> \u202egnp.exe a\u200bb.txt';

function file(path: string, bytes: number, contentType: string, hoursAgo: number, changes: Partial<StoredFile> = {}): StoredFile {
  const version = `${bytes.toString(16).padStart(8, '0')}9f1c4e7ab2d34c5e90a1b2c3`;
  return {
    path,
    bytes,
    contentType,
    etag: `5d41402abc4b2a76b9719d911017c592${bytes}`,
    version,
    owner: '',
    metadata: {},
    modifiedAtMs: Date.now() - hoursAgo * HOUR_MS,
    contentHash: '',
    ...changes,
  };
}

const files = [
  file('photos/IMG_0412.jpg', 3_481_220, 'image/jpeg', 2, { owner: 'oQx5s4kFq2Zb1mNnYtR8cV7w' }),
  file('photos/IMG_0413.jpg', 2_912_004, 'image/jpeg', 3, { owner: 'oQx5s4kFq2Zb1mNnYtR8cV7w' }),
  file('photos/2025/beach.jpg', 2_104_551, 'image/jpeg', 4000),
  file('photos/2025/harbour.jpg', 1_988_310, 'image/jpeg', 4100),
  file('photos/cover.svg', 812, 'image/svg+xml', 26, { metadata: { by: 'ann', note: '封面' } }),
  file('photos/open day.mp4', 148_220_113, 'video/mp4', 50),
  file('photos/price list.pdf', 482_113, 'application/pdf', 90),
  file('photos/settings.json', 1_204, 'application/json', 300),
  file('photos/旅行计划.txt', 4_211, 'text/plain; charset=utf-8', 900),
  file(`photos/${HOSTILE}`, 12, 'text/plain', 1000),
];

const stored = (path: string) => files.find((one) => one.path === path);

/** What a cluster with some files answers. */
export const answers: Answers = {
  'Storage/List': ({ prefix = '', delimiter }) => {
    const prefixes = delimiter ? (prefix ? ['photos/2025/', 'photos/2026/'] : ['avatars/', 'photos/', 'site/']) : [];
    return {
      files: files.filter(({ path }) => path.startsWith(prefix) && !(delimiter && path.slice(prefix.length).includes(delimiter))),
      prefixes,
      next: '',
    };
  },
  'Storage/Stat': ({ path = '' }) => ({ file: stored(path) }),
  'Storage/Describe': ({ path = '' }) => {
    const found = stored(path);
    return {
      file: found && { ...found, contentHash: Buffer.from('0123456789abcdef0123456789abcdef').toString('base64') },
      chunks: 106,
      uniqueChunks: 104,
      uniqueBytes: (found?.bytes ?? 0) * 0.98,
      storedBytes: (found?.bytes ?? 0) * 0.91,
      replicasMin: 2,
      replicasWanted: 3,
      holders: { 1: 104, 2: 104, 3: 98 },
      filesWithSameContent: 4,
    };
  },
  // The page's own icon will do for any picture.
  'Storage/Link': ({ lifeS = 0 }) => ({ pathAndQuery: '/console/icon.svg?sign=b61e&t=1', untilS: Date.now() / 1000 + lifeS }),
  'Storage/ListDeleted': () => ({
    files: files.slice(4, 9).map((one, at) => ({ file: one, deletedAtMs: Date.now() - (at * at + 1) * HOUR_MS })),
    next: '',
  }),
  'Cluster/Status': () => status(),
  'Storage/Usage': () => ({
    files: 12_034,
    bytes: 48.2e9,
    deletedFiles: 214,
    deletedBytes: 1.9e9,
    unfinishedParts: 3,
    unfinishedBytes: 25e6,
  }),
  'Storage/Verify': () => [
    {
      isFinal: true,
      files: 12_251,
      bytes: 50.1e9,
      chunks: 1_402_113,
      missingCopies: 12,
      damagedCopies: 1,
      lostChunks: 0,
      lostFiles: [],
      unnamedChunks: 0,
      repairedCopies: 13,
      unreachable: [],
    },
  ],
  'Data/Execute': () => ({
    id: 0,
    leader: '',
    described: {
      documents: [
        {
          version: { $numberLong: '4' },
          access: {
            mode: 'CUSTOM',
            rule: { read: true, write: 'doc._openid == auth.openid', create: "auth.loginType != 'ANONYMOUS'" },
          },
        },
      ],
    },
  }),
};

export const views: View[] = [
  { name: 'files', path: '{env}/files/photos', answers },
  {
    name: 'files-empty',
    path: '{env}/files',
    answers: { ...answers, 'Storage/List': () => ({ files: [], prefixes: [], next: '' }) },
  },
  { name: 'files-open', path: '{env}/files/photos?open=photos%2Fcover.svg', answers },
  {
    name: 'files-share',
    path: '{env}/files/photos?open=photos%2Fcover.svg',
    answers,
    prepare: async (page) => {
      await page.getByRole('button', { name: /Temporary link|临时链接/ }).click();
      await page.getByRole('img', { name: /QR|二维码/ }).waitFor();
    },
  },
  {
    name: 'files-upload',
    path: '{env}/files/photos',
    answers,
    prepare: async (page) => {
      // Three are stored, and one never ends.
      let left = 3;
      await page.route('**/v1/storages/**', async (route) => {
        left -= 1;
        if (left >= 0) await route.fulfill({ json: {} });
      });
      const names = ['settings.json', 'a.png', 'b.png', 'c.png', 'long film.mp4'];
      const sent = names.map((name) => ({ name, mimeType: 'image/png', buffer: Buffer.alloc(40_000) }));
      await page.locator('input[type=file]').first().setInputFiles(sent);
      await page.getByRole('button', { name: /Keep both|两个都保留/ }).waitFor();
    },
  },
  {
    name: 'files-delete',
    path: '{env}/files/photos',
    answers,
    prepare: async (page) => {
      await page.getByRole('grid').getByRole('checkbox').nth(1).click({ force: true });
      await page.getByRole('grid').getByRole('checkbox').nth(4).click({ force: true });
      await page.getByRole('button', { name: /^(Delete|删除)$/ }).click();
      await page.getByRole('alertdialog').waitFor();
    },
  },
  { name: 'files-deleted', path: '{env}/files?tab=deleted', answers },
  { name: 'files-rules', path: '{env}/files?tab=rules', answers },
  {
    name: 'files-storage',
    path: '{env}/files?tab=storage',
    answers,
    prepare: async (page) => {
      await page.getByRole('button', { name: /Check now|立即检查/ }).click();
      await page.getByText(/Repair in progress|修复中/).waitFor();
    },
  },
];
