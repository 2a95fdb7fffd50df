import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { sdk } from '@/api/copyAs/sdk';
import { nodes } from '@/api/nodes';
import type { BsonDocument } from '@/api/types';
import { usePlace } from '@/app/place';
import { installCode } from '@/pages/enter/miniProgram';
import { PLATFORMS, type Platform, snippets } from '@/pages/enter/snippets';
import { CodeBlock } from '@/ui/Copy';
import { Dialog } from '@/ui/Dialog';
import { Note } from '@/ui/notes';
import { Tabs } from '@/ui/Tabs';
import { Text } from '@/ui/Text';
import styles from './aggregation.module.css';
import { miniProgramCode } from './miniProgramCode';

export interface ExportCodeProps {
  collection: string;
  pipeline: readonly BsonDocument[];
  onClose: () => void;
}

/** The pipeline as the lines of an app, for each platform. */
export function ExportCode({ collection, pipeline, onClose }: ExportCodeProps) {
  const { t } = useTranslation(['dataTools', 'enter']);
  const { env } = usePlace();
  const [kind, setKind] = useState<Platform>('miniProgram');
  const call = sdk({ env, aggregate: { collection, pipeline: [...pipeline] } }) ?? '';
  const url = new URL(nodes.current);
  const sdks = snippets(env, url, `const db = app.database();\n${call}`);
  const mini = miniProgramCode(collection, pipeline);
  const tabs = PLATFORMS.map((id) => ({ id, label: t(`enter:snippets.${id}`) }));
  return (
    <Dialog isOpen onClose={onClose} width="medium" title={t('aggregation.export')}>
      <Tabs label={t('aggregation.export')} tabs={tabs} selected={kind} onChange={setKind}>
        {kind !== 'miniProgram' ? (
          <CodeBlock>{sdks[kind].code}</CodeBlock>
        ) : 'code' in mini ? (
          <div className={styles.exported}>
            <CodeBlock>{`${installCode(env, url)}\n\n${mini.code}`}</CodeBlock>
            {!pipeline.some((stage) => '$limit' in stage) && <Note>{t('aggregation.defaultLimit')}</Note>}
          </div>
        ) : (
          <Note tone="warn">
            <Text>{t('aggregation.notInMiniProgram', { stage: mini.unsupported })}</Text>
          </Note>
        )}
      </Tabs>
    </Dialog>
  );
}
