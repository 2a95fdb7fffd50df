import { FolderUp } from 'lucide-react';
import { useEffect, useRef, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { asShown } from '@/api/conditional';
import { useChange } from '@/api/hooks';
import type { SiteVersion } from '@/api/types';
import { notify } from '@/app/notify';
import { Button } from '@/ui/Button';
import { type DroppedFile, pickedFiles } from '@/ui/droppedFiles';
import { FormDialog } from '@/ui/FormDialog';
import { TextField } from '@/ui/fields';
import { useFormat } from '@/ui/format';
import { Note } from '@/ui/notes';
import { siteFiles } from './siteFiles';

/** The browser sends every byte each time. The command line sends only what has changed, and takes larger sites. */
const SITE_BYTES_MAX = 256 << 20;

export interface UploadSiteProps {
  env: string;
  /** Its fallback and 404 pages are proposed for the new version. */
  live: SiteVersion | undefined;
  refusal: string | undefined;
}

/** Asks for a folder, and publishes it as the live version. */
export function UploadSite({ env, live, refusal }: UploadSiteProps) {
  const { t } = useTranslation('site');
  const input = useRef<HTMLInputElement>(null);
  const [picked, setPicked] = useState<DroppedFile[]>();
  return (
    <>
      <input
        ref={input}
        type="file"
        webkitdirectory=""
        hidden
        onChange={({ target }) => {
          setPicked(pickedFiles(target));
          // So that the same folder can be chosen again.
          target.value = '';
        }}
      />
      <Button small shrinks kind="primary" icon={FolderUp} whyNot={refusal} onPress={() => input.current?.click()}>
        {t('upload.open')}
      </Button>
      {picked && <Publish env={env} live={live} picked={picked} onClose={() => setPicked(undefined)} />}
    </>
  );
}

interface PublishProps extends Omit<UploadSiteProps, 'refusal'> {
  picked: readonly DroppedFile[];
  onClose: () => void;
}

function Publish({ env, live, picked, onClose }: PublishProps) {
  const { t } = useTranslation('site');
  const format = useFormat();
  const files = siteFiles(picked);
  const bytes = files.reduce((sum, { file }) => sum + file.size, 0);
  const ifPresent = (wanted = '') => (files.some(({ path }) => path === wanted) ? wanted : '');
  const [fallback, setFallback] = useState(ifPresent(live?.fallback));
  const [notFound, setNotFound] = useState(ifPresent(live?.notFound));
  const [sentBytes, setSentBytes] = useState(0);
  const [condition] = useState(() => asShown('Sites/Describe', { env }));
  const running = useRef<AbortController>(null);
  useEffect(() => () => running.current?.abort(), []);

  const publish = useChange(
    async () => {
      running.current = new AbortController();
      const { signal } = running.current;
      setSentBytes(0);
      const { deploySite } = await import('./deploySite');
      return deploySite({ env, files, settings: { fallback, notFound }, condition, signal, onProgress: setSentBytes });
    },
    {
      refreshes: ['Sites/Describe'],
      quiet: true,
      onDone: ({ site, unchanged, warnings }) => {
        notify(unchanged ? t('upload.unchanged') : t('isLive', { number: site?.live }));
        for (const warning of warnings) notify(warning);
      },
    },
  );
  const tooLarge = bytes > SITE_BYTES_MAX ? t('upload.tooLarge', { size: format.bytes(SITE_BYTES_MAX) }) : undefined;
  const problem = files.length ? tooLarge : t('upload.empty');
  return (
    <FormDialog
      title={t('deploy')}
      action={t('upload.publish')}
      whyNot={problem}
      onSubmit={() => publish.mutateAsync()}
      onClose={onClose}
    >
      <p>
        {t('upload.summary', { count: files.length, size: format.bytes(bytes) })}{' '}
        {picked.length > files.length && t('upload.hidden', { count: picked.length - files.length })}
      </p>
      {problem ? (
        <Note tone="danger">{problem}</Note>
      ) : (
        !ifPresent('index.html') && <Note tone="warn">{t('upload.noIndex')}</Note>
      )}
      <TextField code label={t('fallback')} hint={t('upload.fallbackHint')} value={fallback} onChange={setFallback} />
      <TextField code label={t('notFound')} hint={t('upload.notFoundHint')} value={notFound} onChange={setNotFound} />
      {live && <Note>{t('upload.cacheRules')}</Note>}
      {publish.isPending && (
        <p role="status">{t('upload.progress', { sent: format.bytes(sentBytes), size: format.bytes(bytes) })}</p>
      )}
    </FormDialog>
  );
}
