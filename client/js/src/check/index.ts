// The page of the phone check. It runs the steps and shows their results.

import { runSteps } from './steps';
import { REMEDIES, STATES, type Step, STEPS, SUMMARIES, type Text } from './texts';
import type { Result } from './results';
import { device } from './device';

const translated = ([english, chinese]: Text) => (device().language.startsWith('zh') ? chinese : english);

function rowOf(step: Step, { state, remedy, detail = '' }: Result = { state: 'waiting' }) {
  const advice = remedy ? translated(REMEDIES[remedy]).replace('APPID', wx.getAccountInfoSync().miniProgram.appId || 'APPID') : '';
  return { step, state, detail, title: translated(STEPS[step]), label: translated(STATES[state]), remedy: advice };
}

Page({
  data: { summary: '', rows: [] as ReturnType<typeof rowOf>[], picture: '', again: '' },
  isRunning: false,
  settlePicture: undefined as ((problem?: string) => void) | undefined,

  onLoad() {
    void this.check();
  },

  onUnload() {
    this.settlePicture?.('the page was closed');
  },

  async check() {
    if (!['develop', 'trial'].includes(wx.getAccountInfoSync().miniProgram.envVersion)) {
      this.setData({ summary: translated(SUMMARIES.released) });
      return;
    }
    if (this.isRunning) return;
    this.isRunning = true;
    const results = new Map<Step, Result>();
    const rows = (missing?: Result) => (Object.keys(STEPS) as Step[]).map((step) => rowOf(step, results.get(step) ?? missing));
    this.setData({ summary: translated(SUMMARIES.waiting), rows: rows(), again: '' });
    await runSteps({
      showPicture: (id) => this.showPicture(id),
      report: (step, result) => {
        results.set(step, result);
        this.setData({ rows: rows() });
      },
    });
    const final = rows({ state: 'skipped' });
    const worst = (['failed', 'warning'] as const).find((state) => final.some((row) => row.state === state)) ?? 'passed';
    this.setData({ summary: translated(SUMMARIES[worst]), rows: final, picture: '', again: translated(SUMMARIES.again) });
    this.isRunning = false;
  },

  showPicture(picture: string) {
    return new Promise<void>((resolve, reject) => {
      if (!('yunbaseFiles' in this.data)) throw Object.assign(new Error('the page has no yunbaseFiles'), { kind: 'page_data' });
      this.settlePicture = (problem) => (problem ? reject(new Error(problem)) : resolve());
      this.setData({ picture });
    });
  },

  onPicture({ type, detail }: WechatMiniprogram.CustomEvent<{ errMsg?: string }>) {
    this.settlePicture?.(type === 'load' ? undefined : `the picture did not load: ${detail.errMsg ?? type}`);
  },
});
