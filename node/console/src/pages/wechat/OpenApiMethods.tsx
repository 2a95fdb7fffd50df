import { Pencil, Plus, Trash2 } from 'lucide-react';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { call } from '@/api/call';
import { asShown, IF_ABSENT, useConditionalCall } from '@/api/conditional';
import { useCall, useChange } from '@/api/hooks';
import type { OpenApiMethod } from '@/api/types';
import { useAccess } from '@/app/access';
import { Link } from '@/app/Link';
import { notify } from '@/app/notify';
import { Space, Toolbar } from '@/app/Page';
import { text, useUrlState } from '@/app/urlState';
import { Badge } from '@/ui/Badge';
import { Button, IconButton } from '@/ui/Button';
import { FormDialog } from '@/ui/FormDialog';
import { SearchField, Select, TextField } from '@/ui/fields';
import { EmptyState, ErrorNote } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { Table } from '@/ui/Table';
import { Text } from '@/ui/Text';
import styles from './wechat.module.css';

const VIEW = { q: text() };
const ENCODINGS = ['json', 'get', 'multipart'] as const;
const encodingOf = (name: string | undefined) => ENCODINGS.find((id) => id === name) ?? 'json';

/** The methods of `cloud.openapi`: those that were added here, then the built-in ones. */
export function OpenApiMethods({ env }: { env: string }) {
  const { t } = useTranslation(['wechat', 'common']);
  const refusal = useAccess().whyNot('function.change');
  const [{ q }, setView] = useUrlState(VIEW);
  const [editing, edit] = useState<{ method?: OpenApiMethod }>();
  const { data, error, refetch } = useCall('Wechat/ListOpenApiMethods', { env });
  const restore = useChange(
    (method: OpenApiMethod) => call('Wechat/SetOpenApiMethod', { env, method }, { repeatable: true, condition: IF_ABSENT }),
    { refreshes: ['Wechat/ListOpenApiMethods'] },
  );
  const remove = useChange(
    async (method: OpenApiMethod) => {
      const condition = asShown('Wechat/ListOpenApiMethods', { env });
      await call('Wechat/RemoveOpenApiMethod', { env, name: method.name }, { repeatable: true, condition });
      return method;
    },
    {
      refreshes: ['Wechat/ListOpenApiMethods'],
      onDone: (method) =>
        notify(t('openapi.removed', { name: method.name }), { label: t('common:undo'), onPress: () => restore.mutate(method) }),
    },
  );
  const methods = data?.methods
    .filter(({ name, path }) => `${name} ${path}`.toLowerCase().includes(q.trim().toLowerCase()))
    .sort((a, b) => Number(a.builtIn) - Number(b.builtIn));
  return (
    <>
      <p className={styles.lead}>
        {t('openapi.text')} <Link to={['users', 'sign-in']}>{t('openapi.apps')}</Link>
      </p>
      <Toolbar>
        <SearchField isPageFilter label={t('openapi.find')} value={q} onChange={(next) => setView({ q: next })} />
        <Space>
          <Button small kind="primary" icon={Plus} whyNot={refusal} onPress={() => edit({})}>
            {t('openapi.add')}
          </Button>
        </Space>
      </Toolbar>
      {error && <ErrorNote error={error} onRetry={refetch} />}
      {!data && !error && <Skeleton />}
      {methods && (
        <Table
          label={t('tabs.openapi')}
          rows={methods}
          rowKey={({ name }) => name}
          empty={<EmptyState title={t('openapi.none')} />}
          columns={[
            {
              id: 'name',
              title: t('openapi.name'),
              render: ({ name, builtIn }) => (
                <span className={styles.long}>
                  <Text code>{name}</Text> {!builtIn && <Badge tone="accent">{t('openapi.custom')}</Badge>}
                </span>
              ),
            },
            { id: 'path', title: t('openapi.path'), isExtra: true, render: ({ path }) => <Text code>{path}</Text> },
            {
              id: 'encoding',
              title: t('openapi.encoding'),
              isExtra: true,
              render: ({ encoding }) => t(`openapi.encodings.${encodingOf(encoding)}`),
            },
          ]}
          actions={(method) => (
            <>
              {!method.builtIn && (
                <IconButton
                  small
                  icon={Trash2}
                  label={t('openapi.remove')}
                  whyNot={refusal}
                  onPress={() => remove.mutate(method)}
                />
              )}
              <IconButton small icon={Pencil} label={t('openapi.edit')} whyNot={refusal} onPress={() => edit({ method })} />
            </>
          )}
        />
      )}
      {editing && <MethodForm env={env} method={editing.method} onClose={() => edit(undefined)} />}
    </>
  );
}

function MethodForm({ env, method, onClose }: { env: string; method: OpenApiMethod | undefined; onClose: () => void }) {
  const { t } = useTranslation(['wechat', 'common']);
  const [name, setName] = useState(method?.name ?? '');
  const [path, setPath] = useState(method?.path ?? '');
  const [encoding, setEncoding] = useState(encodingOf(method?.encoding));
  const [query, setQuery] = useState(method?.query.join(', ') ?? '');
  const next = { name: name.trim(), path: path.trim(), encoding, query: query.split(/[\s,，]+/).filter(Boolean) };
  const send = useConditionalCall('Wechat/ListOpenApiMethods', { env }, !method);
  const save = useChange(() => send('Wechat/SetOpenApiMethod', { env, method: next }, { repeatable: true }), {
    refreshes: ['Wechat/ListOpenApiMethods'],
    onDone: () => notify(t('openapi.saved', { name: next.name })),
    quiet: true,
  });
  return (
    <FormDialog
      title={t(method ? 'openapi.edit' : 'openapi.add')}
      action={t('common:save')}
      whyNot={next.name && next.path ? undefined : t('openapi.incomplete')}
      onSubmit={() => save.mutateAsync()}
      onClose={onClose}
    >
      <TextField
        label={t('openapi.name')}
        hint={t(method?.builtIn ? 'openapi.overrideHint' : 'openapi.nameHint')}
        placeholder="subscribeMessage.send"
        code
        isRequired
        autoFocus={!method}
        isDisabled={Boolean(method)}
        value={name}
        onChange={setName}
      />
      <TextField
        label={t('openapi.path')}
        placeholder="/cgi-bin/message/subscribe/send"
        code
        isRequired
        autoFocus={Boolean(method)}
        value={path}
        onChange={setPath}
      />
      <Select
        label={t('openapi.encoding')}
        options={ENCODINGS.map((id) => ({ id, label: t(`openapi.encodings.${id}`) }))}
        value={encoding}
        onChange={setEncoding}
      />
      <TextField label={t('openapi.query')} hint={t('openapi.queryHint')} code value={query} onChange={setQuery} />
    </FormDialog>
  );
}
