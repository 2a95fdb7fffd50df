// Runs commands that the console shows, with the binary of the cluster's nodes.
import { execFile } from 'node:child_process';
import { mkdirSync, readlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { cluster } from './environment.ts';

/** Writes `files` into `folder`, then runs `commands` there in a shell, with the key of the cluster. */
export async function runCommands(folder: string, files: Record<string, string>, commands: string): Promise<void> {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text);
  }
  const env = {
    ...process.env,
    BINARY: readlinkSync(`/proc/${cluster?.nodes[0]?.pid}/exe`),
    YUNBASE_SECRET_ID: cluster?.secretId,
    YUNBASE_SECRET_KEY: cluster?.secretKey,
  };
  await promisify(execFile)('bash', ['-ec', `yunbase() { "$BINARY" "$@"; }\n${commands}`], { cwd: folder, env });
}
