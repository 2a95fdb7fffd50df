// All components on one page, for whoever writes pages: `/console/gallery` of the development server. Not in builds.
import { Database, Pencil, Plus, Trash2 } from 'lucide-react';
import { useMemo, useState } from 'react';
import { ApiError } from '@/api/error';
import { notify, notifyError } from '@/app/notify';
import { Page, Section, Space, Toolbar } from '@/app/Page';
import { Badge, StatusDot, TypeTag } from '@/ui/Badge';
import { Button, IconButton } from '@/ui/Button';
import { Choice } from '@/ui/Choice';
import { ComboBox } from '@/ui/ComboBox';
import { ConfirmByName } from '@/ui/ConfirmByName';
import { CodeBlock, CopyAs, CopyButton } from '@/ui/Copy';
import { Chart } from '@/ui/chart/Chart';
import { CodeEditor, JsonEditor } from '@/ui/code/CodeEditor';
import { ConflictDiff } from '@/ui/code/ConflictDiff';
import { Dialog } from '@/ui/Dialog';
import { DropArea } from '@/ui/DropArea';
import { Facts } from '@/ui/Facts';
import { FormDialog } from '@/ui/FormDialog';
import { Checkbox, SearchField, Select, Switch, TextField } from '@/ui/fields';
import { Bytes, DateTime, Duration, RelativeTime } from '@/ui/figures';
import { useFormat } from '@/ui/format';
import { Menu } from '@/ui/Menu';
import { NewPassword } from '@/ui/NewPassword';
import { EmptyState, ErrorNote, Note } from '@/ui/notes';
import { Progress, Skeleton } from '@/ui/Progress';
import { QrCode } from '@/ui/QrCode';
import { SidePanel } from '@/ui/SidePanel';
import { Sparkline } from '@/ui/Sparkline';
import { Table } from '@/ui/Table';
import { Tabs } from '@/ui/Tabs';
import { Text } from '@/ui/Text';
import { ValueTree } from '@/ui/ValueTree';
import { toText } from '@/values/text';
import { decode } from '@/values/value';
import styles from './gallery.module.css';
import { MillionRows } from './MillionRows';

const HOSTILE = '<img src=x onerror=alert(1)> \u202eevil\u202c a\u200bb \u0000 👩‍🚀 名称';
const VALUE = decode({
  _id: 'a1b2c3',
  title: HOSTILE,
  priority: { $numberInt: '3' },
  price: { $numberDouble: '12.5' },
  visits: { $numberLong: '9007199254740993' },
  due: { $date: { $numberLong: '1766131200000' } },
  done: false,
  owner: null,
  tags: ['cloud', 'app'],
  address: { city: '杭州', lines: ['West Lake 1', { $numberInt: '310000' }] },
});

const wave = (phase: number, gap = -1) =>
  Array.from({ length: 90 }, (_, at) => (at === gap ? null : Math.round(60 + 40 * Math.sin(at / 9 + phase) + (at % 7) * 3)));

export default function Gallery() {
  return (
    <div className={styles.gallery}>
      <Page
        title="Gallery"
        trail={[{ label: 'Components', to: ['gallery'] }]}
        actions={
          <>
            <CopyAs
              of={{
                method: 'Data/Execute',
                request: { env: 'demo', find: { collection: 'todos', filter: { done: false }, limit: 20 } },
              }}
            />
            <Button small kind="primary" icon={Plus}>
              New
            </Button>
          </>
        }
      >
        <Controls />
        <Messages />
        <Figures />
        <Values />
        <Section title="DataGrid: a million rows">
          <div className={styles.tall}>
            <MillionRows />
          </div>
        </Section>
      </Page>
    </div>
  );
}

function Controls() {
  const [text, setText] = useState('');
  const [choice, setChoice] = useState<'one' | 'two'>('one');
  const [isOn, setOn] = useState(true);
  const [tab, setTab] = useState<'a' | 'b'>('a');
  const [open, setOpen] = useState<'dialog' | 'form' | 'confirm' | 'panel' | 'conflict'>();
  const close = () => setOpen(undefined);
  return (
    <Section title="Controls">
      <Toolbar>
        <Button kind="primary">Primary</Button>
        <Button>Plain</Button>
        <Button kind="danger">Danger</Button>
        <Button kind="quiet">Quiet</Button>
        <Button isPending>Saving</Button>
        <Button whyNot="You do not have permission to do this.">Not allowed</Button>
        <IconButton icon={Pencil} label="Edit" />
        <Menu
          label="Actions"
          groups={[
            [
              { id: 'edit', label: 'Edit', icon: Pencil, detail: 'E', onAction: () => notify('Edited') },
              { id: 'no', label: 'Rename', whyNot: 'Only an owner can do this.', onAction: close },
            ],
            [{ id: 'drop', label: 'Drop', icon: Trash2, isDanger: true, onAction: () => setOpen('confirm') }],
          ]}
        >
          <Button>Menu</Button>
        </Menu>
        <Space />
        <Button onPress={() => setOpen('dialog')}>Dialog</Button>
        <Button onPress={() => setOpen('form')}>Form</Button>
        <Button onPress={() => setOpen('confirm')}>Confirm by name</Button>
        <Button onPress={() => setOpen('panel')}>Side panel</Button>
        <Button onPress={() => setOpen('conflict')}>Conflict</Button>
      </Toolbar>
      <div className={styles.columns}>
        <TextField label="Name" hint="Letters and digits" value={text} onChange={setText} />
        <TextField label="With an error" error="Already in use" value="todos" onChange={setText} />
        <Select
          label="Select"
          value={choice}
          onChange={setChoice}
          options={[
            { id: 'one', label: 'One' },
            { id: 'two', label: 'Two' },
          ]}
        />
        <ComboBox
          label="Combo box"
          code
          value={text}
          onChange={setText}
          suggestions={[
            { id: 'title', detail: 'string' },
            { id: 'priority', detail: 'int' },
          ]}
        />
        <SearchField label="Search" value={text} onChange={setText} isPageFilter />
        <Choice
          label="Choice"
          value={choice}
          onChange={setChoice}
          options={[
            { id: 'one', label: 'One' },
            { id: 'two', label: 'Two' },
          ]}
        />
        <div className={styles.row}>
          <Checkbox isSelected={isOn} onChange={setOn}>
            Checkbox
          </Checkbox>
          <Switch isSelected={isOn} onChange={setOn}>
            Switch
          </Switch>
        </div>
      </div>
      <Tabs
        label="Tabs"
        tabs={[
          { id: 'a', label: 'Documents', count: 12 },
          { id: 'b', label: 'Indexes' },
        ]}
        selected={tab}
        onChange={setTab}
      >
        Panel {tab}
      </Tabs>
      <DropArea label="Drop to upload" onDrop={({ files }) => notify(`${files.length} files`)}>
        <Note>Drop files here.</Note>
      </DropArea>
      <Dialog
        isOpen={open === 'dialog'}
        onClose={close}
        title="A dialog"
        actions={
          <Button kind="primary" onPress={close}>
            Save
          </Button>
        }
      >
        <TextField label="Name" autoFocus value={text} onChange={setText} />
      </Dialog>
      {open === 'form' && (
        <FormDialog title="A form" action="Create" onSubmit={async () => notify('Created')} onClose={close}>
          <TextField label="Name" autoFocus value={text} onChange={setText} />
          <NewPassword
            label="Password"
            rule="At least 8 characters"
            fits={({ length }) => length >= 8}
            value={text}
            onChange={setText}
          />
        </FormDialog>
      )}
      <ConfirmByName
        isOpen={open === 'confirm'}
        onClose={close}
        title="Drop the collection todos?"
        name="todos"
        losses={['12,034 documents', '3 indexes']}
        remedy="You can restore it for a week."
        action="Drop"
        onConfirm={() => Promise.reject(new ApiError({ code: 'unavailable', message: 'No leader', requestId: 'r-1' }))}
      />
      <ConflictDiff
        isOpen={open === 'conflict'}
        onClose={close}
        onDiscard={close}
        onOverwrite={close}
        language="json"
        theirs={toText(VALUE)}
        mine={toText(VALUE).replace('杭州', '上海').replace('3', '4')}
      />
      {open === 'panel' && (
        <SidePanel title={<Text>{HOSTILE}</Text>} onClose={close} actions={<Button kind="primary">Save</Button>}>
          <Facts
            facts={[
              { label: 'Id', value: <Text code>a1b2c3</Text>, copy: 'a1b2c3' },
              { label: 'Title', value: <Text>{HOSTILE}</Text> },
            ]}
          />
          <ValueTree value={VALUE} />
        </SidePanel>
      )}
    </Section>
  );
}

function Messages() {
  return (
    <Section title="Messages">
      <div className={styles.columns}>
        <Note>An informational note.</Note>
        <Note tone="warn">A warning.</Note>
        <ErrorNote
          error={
            new ApiError({
              code: 'not_found',
              reason: 'DATABASE_COLLECTION_NOT_EXIST',
              message: 'Collection todos does not exist',
              requestId: '8f2c',
            })
          }
          onRetry={() =>
            notifyError(new ApiError({ code: 'unavailable', reason: 'OUTCOME_UNKNOWN', message: '', requestId: '8f2c' }))
          }
        />
        <Progress label="Importing todos.csv" value={0.4} detail="4,812 of 12,034" />
        <Skeleton />
        <Toolbar>
          <Badge tone="ok" hasDot>
            Ready
          </Badge>
          <Badge tone="warn">Building</Badge>
          <Badge tone="danger">Failed</Badge>
          <Badge>READONLY</Badge>
          <TypeTag type="int" />
          <StatusDot tone="ok" label="Up" isLive />
          <Text>{HOSTILE}</Text>
        </Toolbar>
      </div>
      <EmptyState
        icon={Database}
        title="No collections yet"
        snippet="yunbase db collection create todos"
        actions={<Button kind="primary">Create one</Button>}
      >
        A collection holds documents. It is also made by the first document that an app adds.
      </EmptyState>
    </Section>
  );
}

function Figures() {
  const format = useFormat();
  const now = useMemo(() => Math.floor(Date.now() / 60_000) * 60_000, []);
  const times = useMemo(() => Array.from({ length: 90 }, (_, at) => now - (90 - at) * 60_000), [now]);
  const series = useMemo(
    () => [
      { label: 'p50', values: wave(0, 40) },
      { label: 'p99', values: wave(1) },
    ],
    [],
  );
  return (
    <Section title="Figures">
      <Table
        label="Functions"
        rowKey={(row) => row.name}
        rows={[
          { name: 'login', calls: 12_034, at: now - 180_000 },
          { name: HOSTILE, calls: 3, at: now - 86_400_000 },
        ]}
        columns={[
          { id: 'name', title: 'Name', render: (row) => <Text>{row.name}</Text> },
          { id: 'trend', title: 'Calls', render: () => <Sparkline label="Calls" values={wave(2)} />, isExtra: true },
          { id: 'calls', title: 'Last hour', isNumber: true, render: (row) => format.number(row.calls) },
          { id: 'at', title: 'Last call', render: (row) => <RelativeTime ms={row.at} /> },
        ]}
        actions={() => <IconButton small icon={Trash2} label="Delete" />}
      />
      <Toolbar>
        <Bytes value={1_572_864} />
        <Duration ms={12.3} />
        <DateTime ms={now} />
        <CopyButton text="copied" />
        <QrCode text="http://10.0.0.1:7600/console/scan#QK7M" label="QR code" size={96} />
      </Toolbar>
      <Chart
        label="Latency"
        times={times}
        series={series}
        format={format.duration}
        markers={[{ atMs: now - 40 * 60_000, label: 'Node 2 leads group 1', tone: 'warn' }]}
        onZoom={(from, to) => notify(`${format.time(from)} to ${format.time(to)}`)}
      />
    </Section>
  );
}

function Values() {
  const [json, setJson] = useState(() => toText(VALUE));
  return (
    <Section title="Values and code">
      <div className={styles.columns}>
        <ValueTree value={VALUE} depth={2} actions={() => <IconButton small icon={Pencil} label="Edit" />} />
        <JsonEditor label="Document" value={json} onChange={setJson} lines={14} />
        <CodeEditor
          label="Code"
          language="javascript"
          value={'exports.main = async (event) => {\n  return { sum: event.a + 1 };\n};\n'}
          lines={6}
        />
        <CodeBlock>{"yunbase db find todos '{}' --env demo"}</CodeBlock>
      </div>
    </Section>
  );
}
