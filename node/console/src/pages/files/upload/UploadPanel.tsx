import { ChevronDown, ChevronUp, Pause, Play, RotateCw, X } from 'lucide-react';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { usePlace } from '@/app/place';
import { Button, IconButton } from '@/ui/Button';
import { useErrorText } from '@/ui/errorText';
import { useFormat } from '@/ui/format';
import { Progress } from '@/ui/Progress';
import { Text } from '@/ui/Text';
import { VirtualList } from '@/ui/VirtualList';
import { ConflictQuestion } from './ConflictQuestion';
import { byUrgency, progressOf } from './progress';
import type { Upload } from './queue';
import styles from './upload.module.css';
import { useUploads } from './uploads';

/** All uploads of this page; nothing while there are none. */
export function UploadPanel() {
  const { t } = useTranslation('files');
  const format = useFormat();
  const queue = useUploads();
  const [isOpen, setOpen] = useState(true);
  const { uploads, isPaused, isBusy, question } = queue;
  if (!uploads.length) return null;

  const { files, settled, failed, bytes, sentBytes } = progressOf(uploads);
  const done = t('ofAll', { done: format.number(settled), all: format.number(files) });
  const title = isBusy ? (isPaused ? t('uploadsPaused') : t('uploading')) : failed || question ? t('uploadsWait') : t('uploaded');
  return (
    <section className={styles.panel} aria-label={t('uploads')}>
      <div className={styles.head}>
        <Progress
          label={title}
          // Empty files count too.
          value={settled === files ? 1 : bytes ? Math.min(sentBytes / bytes, 0.99) : 0}
          detail={`${done} · ${format.bytes(sentBytes)}`}
        />
        {failed > 0 && (
          <Button small icon={RotateCw} onPress={() => queue.retry()}>
            {t('retryFailed', { number: format.number(failed) })}
          </Button>
        )}
        {isBusy && (
          <IconButton
            small
            icon={isPaused ? Play : Pause}
            label={isPaused ? t('resumeUploads') : t('pauseUploads')}
            onPress={() => (isPaused ? queue.resume() : queue.pause())}
          />
        )}
        <IconButton
          small
          icon={isOpen ? ChevronDown : ChevronUp}
          label={isOpen ? t('hideUploads') : t('showUploads')}
          onPress={() => setOpen(!isOpen)}
        />
        <IconButton small icon={X} label={isBusy ? t('stopUploads') : t('clearUploads')} onPress={() => queue.clear()} />
      </div>
      {question && <ConflictQuestion key={question.id} upload={question} queue={queue} />}
      {isOpen && (
        <div className={styles.list}>
          <VirtualList
            label={t('uploads')}
            items={byUrgency(uploads)}
            itemKey={({ id }) => String(id)}
            estimate={30}
            render={(upload) => <Line upload={upload} onRemove={() => queue.remove(upload)} />}
          />
        </div>
      )}
    </section>
  );
}

function Line({ upload, onRemove }: { upload: Upload; onRemove: () => void }) {
  const { t } = useTranslation('files');
  const format = useFormat();
  const errorText = useErrorText();
  const { env: here } = usePlace();
  const { env, path, file, state, sentBytes, error } = upload;
  const share = file.size ? format.percent(sentBytes / file.size) : '';
  return (
    <div className={styles.line}>
      <span className={styles.path}>
        {env !== here && <>{env}: </>}
        <Text>{path}</Text>
        {state === 'failed' && (
          <small className={styles.error}>
            <Text>{errorText(error)}</Text>
          </small>
        )}
      </span>
      <span className={styles.state}>{state === 'sending' && sentBytes ? share : t(`uploadStates.${state}`)}</span>
      <IconButton small icon={X} label={t('removeUpload', { path })} onPress={onRemove} />
    </div>
  );
}
