import 'i18next';

// The English files give the keys their types. A new page is added here.
declare module 'i18next' {
  interface CustomTypeOptions {
    defaultNS: 'common';
    returnNull: false;
    resources: {
      access: typeof import('./en/access.json');
      alerts: typeof import('./en/alerts.json');
      backups: typeof import('./en/backups.json');
      balance: typeof import('./en/balance.json');
      certificate: typeof import('./en/certificate.json');
      cluster: typeof import('./en/cluster.json');
      common: typeof import('./en/common.json');
      data: typeof import('./en/data.json');
      dataTools: typeof import('./en/dataTools.json');
      doctor: typeof import('./en/doctor.json');
      enter: typeof import('./en/enter.json');
      files: typeof import('./en/files.json');
      fixes: typeof import('./en/fixes.json');
      forms: typeof import('./en/forms.json');
      functions: typeof import('./en/functions.json');
      goLive: typeof import('./en/goLive.json');
      history: typeof import('./en/history.json');
      home: typeof import('./en/home.json');
      jobs: typeof import('./en/jobs.json');
      logs: typeof import('./en/logs.json');
      metrics: typeof import('./en/metrics.json');
      policy: typeof import('./en/policy.json');
      script: typeof import('./en/script.json');
      services: typeof import('./en/services.json');
      settings: typeof import('./en/settings.json');
      shell: typeof import('./en/shell.json');
      site: typeof import('./en/site.json');
      space: typeof import('./en/space.json');
      syntax: typeof import('./en/syntax.json');
      traces: typeof import('./en/traces.json');
      ui: typeof import('./en/ui.json');
      users: typeof import('./en/users.json');
      wechat: typeof import('./en/wechat.json');
      wechatSignIn: typeof import('./en/wechatSignIn.json');
    };
  }
}
