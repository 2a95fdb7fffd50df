import { useTranslation } from 'react-i18next';
import { useCall } from '@/api/hooks';
import { Page } from '@/app/Page';
import { go, usePlace } from '@/app/place';
import { About } from './About';
import { Aliases } from './Aliases';
import { Connect } from './Connect';
import { CreateEnvironment } from './CreateEnvironment';
import { DeletedEnvironments } from './DeletedEnvironments';
import { Environments } from './Environments';
import { Preferences } from './Preferences';

/** `/settings/new` asks for a new environment, `/settings/connect/<environment>` says how apps reach one. */
export default function SettingsPage() {
  const { t } = useTranslation('settings');
  const {
    env,
    rest: [part, name],
  } = usePlace();
  // After the last environment has been deleted, the address still names it.
  const exists = useCall('Cluster/ListEnvironments', {}).data?.environments.some((one) => one.name === env);
  return (
    <Page title={t('title')}>
      {/* First: below the list they would move away under a finger when that comes. */}
      <Preferences />
      <Environments openName={part === 'connect' ? name : undefined} />
      <DeletedEnvironments />
      {exists && <Aliases key={env} env={env} />}
      <About />
      {part === 'new' && <CreateEnvironment />}
      {part === 'connect' && name !== undefined && <Connect key={name} env={name} onClose={() => go(['settings'])} />}
    </Page>
  );
}
