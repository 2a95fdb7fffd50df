// Writes src/api/types.ts: the messages and methods of the management API, from openapi.json.
//
// With `--check` it writes nothing and fails when the file is not what it would write.
import { readFileSync, writeFileSync } from 'node:fs';

interface Schema {
  $ref?: string;
  type?: string | string[];
  description?: string;
  enum?: string[];
  items?: Schema;
  additionalProperties?: Schema | boolean;
  properties?: Record<string, Schema>;
  required?: string[];
}
interface Operation {
  operationId: string;
  description?: string;
  'x-stream'?: boolean;
  requestBody: { content: Record<string, { schema: Schema }> };
  responses: { 200: { content: Record<string, { schema: Schema }> } };
}

const source = new URL('../openapi.json', import.meta.url);
const target = new URL('../src/api/types.ts', import.meta.url);
const api = JSON.parse(readFileSync(source, 'utf8')) as {
  paths: Record<string, { post: Operation }>;
  components: { schemas: Record<string, Schema> };
};

/** `Document` and `Error` mean something else in a browser. */
const RENAMED: Record<string, string> = { Document: 'BsonDocument', Error: 'ErrorAnswer' };

function nameOf(reference: string): string {
  const name = reference.slice(reference.lastIndexOf('/') + 1);
  return RENAMED[name] ?? name;
}

function comment(text: string | undefined, indent = ''): string {
  if (!text) return '';
  const lines = text.replaceAll('*/', '* /').split('\n');
  if (lines.length === 1) return `${indent}/** ${lines[0]} */\n`;
  return `${indent}/**\n${lines.map((line) => `${indent} * ${line}`.trimEnd()).join('\n')}\n${indent} */\n`;
}

function typeOf(schema: Schema): string {
  if (schema.$ref) return nameOf(schema.$ref);
  if (schema.enum) return schema.enum.map((name) => `'${name}'`).join(' | ');
  if (Array.isArray(schema.type)) return schema.type.map((type) => typeOf({ type })).join(' | ');
  switch (schema.type) {
    case 'integer':
    case 'number':
      return 'number';
    case 'string':
    case 'boolean':
    case 'null':
      return schema.type;
    case 'array': {
      const item = typeOf(schema.items ?? {});
      return item.includes('|') ? `(${item})[]` : `${item}[]`;
    }
    case 'object': {
      const value = schema.additionalProperties;
      return `Record<string, ${value && value !== true ? typeOf(value) : 'unknown'}>`;
    }
    default:
      return 'unknown';
  }
}

function declaration([name, schema]: [string, Schema]): string {
  const title = `${comment(schema.description)}export `;
  const own = nameOf(name);
  if (!schema.properties) return `${title}type ${own} = ${typeOf(schema)};\n`;
  const fields = Object.entries(schema.properties).map(([field, value]) => {
    const there = schema.required?.includes(field);
    return `${comment(value.description, '  ')}  ${field}${there ? '' : '?'}: ${typeOf(value)}${there ? '' : ' | undefined'};\n`;
  });
  return fields.length ? `${title}interface ${own} {\n${fields.join('')}}\n` : `${title}type ${own} = Record<string, never>;\n`;
}

function methods(title: string, name: string, streams: boolean): string {
  const rows = Object.entries(api.paths)
    .filter(([, { post }]) => Boolean(post['x-stream']) === streams)
    .map(([path, { post }]) => {
      const [request, answer] = [post.requestBody, post.responses[200]].map(({ content }) =>
        typeOf(Object.values(content)[0]?.schema ?? {}),
      );
      const short = path.replace('/yunbase.v1.', '');
      return `${comment(post.description, '  ')}  '${short}': { request: ${request}; answer: ${answer} };\n`;
    });
  return `/** ${title} */\nexport interface ${name} {\n${rows.join('')}}\n`;
}

const text = [
  '// Written by `npm run api-types` from openapi.json. Do not edit.\n',
  ...Object.entries(api.components.schemas).map(declaration),
  methods('Methods with one answer.', 'Methods', false),
  methods('Methods that answer with any number of messages.', 'StreamMethods', true),
].join('\n');

if (!process.argv.includes('--check')) {
  writeFileSync(target, text);
} else if (readFileSync(target, 'utf8') !== text) {
  console.error('src/api/types.ts does not match openapi.json: run `npm run api-types`');
  process.exit(1);
}
