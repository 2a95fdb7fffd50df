// All pages of the shell. Each is a folder in `src/pages` and is loaded when it is opened.
import {
  Bell,
  ChartLine,
  Database,
  DatabaseBackup,
  Files,
  Globe,
  House,
  LockKeyhole,
  type LucideIcon,
  MessageCircle,
  Network,
  ScrollText,
  ShieldCheck,
  SlidersHorizontal,
  Sparkles,
  Stethoscope,
  Users,
  Zap,
} from 'lucide-react';
import { type ComponentType, lazy } from 'react';
import type { Action } from '@/api/access';
import { loadPageWords } from '@/i18n';

export interface PageEntry {
  /** Its segment in the address, its key in `shell:pages`. */
  id: PageId;
  icon: LucideIcon;
  /** After `g`. */
  key: string;
  /** Pages about the whole cluster stand apart. */
  isOfCluster?: boolean;
  /** Without it the page has nothing to show. */
  needs: Action;
  load: () => Loading;
  Component: ComponentType;
}

export type PageId =
  | 'home'
  | 'data'
  | 'files'
  | 'functions'
  | 'site'
  | 'users'
  | 'wechat'
  | 'services'
  | 'policy'
  | 'logs'
  | 'metrics'
  | 'cluster'
  | 'backups'
  | 'alerts'
  | 'doctor'
  | 'access'
  | 'settings';

type Loading = Promise<{ default: ComponentType }>;

/** A page together with its words. */
const withWords = (load: () => Loading) => async () => (await Promise.all([load(), loadPageWords()]))[0];

const listed: Omit<PageEntry, 'Component'>[] = [
  { id: 'home', icon: House, key: 'h', needs: 'cluster.view', load: () => import('@/pages/home') },
  { id: 'data', icon: Database, key: 'd', needs: 'schema.view', load: withWords(() => import('@/pages/data')) },
  { id: 'files', icon: Files, key: 'f', needs: 'schema.view', load: withWords(() => import('@/pages/files')) },
  { id: 'functions', icon: Zap, key: 'x', needs: 'schema.view', load: withWords(() => import('@/pages/functions')) },
  { id: 'site', icon: Globe, key: 'i', needs: 'schema.view', load: withWords(() => import('@/pages/site')) },
  { id: 'users', icon: Users, key: 'u', needs: 'user.view', load: withWords(() => import('@/pages/users')) },
  { id: 'wechat', icon: MessageCircle, key: 'w', needs: 'user.view', load: withWords(() => import('@/pages/wechat')) },
  { id: 'services', icon: Sparkles, key: 'v', needs: 'data.read', load: withWords(() => import('@/pages/services')) },
  { id: 'policy', icon: LockKeyhole, key: 'p', needs: 'schema.view', load: withWords(() => import('@/pages/policy')) },
  { id: 'logs', icon: ScrollText, key: 'l', needs: 'cluster.view', load: withWords(() => import('@/pages/logs')) },
  { id: 'metrics', icon: ChartLine, key: 'm', needs: 'cluster.view', load: withWords(() => import('@/pages/metrics')) },
  {
    id: 'cluster',
    icon: Network,
    key: 'c',
    isOfCluster: true,
    needs: 'cluster.view',
    load: withWords(() => import('@/pages/cluster')),
  },
  {
    id: 'backups',
    icon: DatabaseBackup,
    key: 'b',
    isOfCluster: true,
    needs: 'cluster.change',
    load: withWords(() => import('@/pages/backups')),
  },
  {
    id: 'alerts',
    icon: Bell,
    key: 'n',
    isOfCluster: true,
    needs: 'cluster.view',
    load: withWords(() => import('@/pages/alerts')),
  },
  {
    id: 'doctor',
    icon: Stethoscope,
    key: 'o',
    isOfCluster: true,
    needs: 'cluster.view',
    load: withWords(() => import('@/pages/doctor')),
  },
  {
    id: 'access',
    icon: ShieldCheck,
    key: 'a',
    isOfCluster: true,
    needs: 'audit.view',
    load: withWords(() => import('@/pages/access')),
  },
  {
    id: 'settings',
    icon: SlidersHorizontal,
    key: 's',
    isOfCluster: true,
    needs: 'cluster.view',
    load: withWords(() => import('@/pages/settings')),
  },
];

export const pages: readonly PageEntry[] = listed.map((page) => ({ ...page, Component: lazy(page.load) }));

/** Loads a page that the frame is to come with: React holds back for 300 ms what comes after the frame. */
export async function loadWithFrame(id: string): Promise<void> {
  const page = pages.find((entry) => entry.id === id);
  if (page) page.Component = (await page.load()).default;
}
