/**
 * Downloads source packages from the machine's Debian mirror. apt gets a private source list and state directory, so
 * the download needs no root and leaves the system's configuration unchanged.
 */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { must } from '../../../base/assert.ts';

/** Debian 13. */
const RELEASE = 'trixie';
const KEYRING = '/usr/share/keyrings/debian-archive-keyring.gpg';
const run = promisify(execFile);

/** Unpacks a source package into `target`, unless that exists. Returns the upstream version. */
export async function unpackSource(name: string, target: string): Promise<string> {
  if (!fs.existsSync(target)) {
    const cwd = fs.mkdtempSync(`${target}-`);
    try {
      await download(name, cwd);
      const control = must(fs.readdirSync(cwd).find((file) => file.endsWith('.dsc')));
      await run('dpkg-source', ['--extract', control, 'unpacked'], { cwd });
      fs.renameSync(path.join(cwd, 'unpacked'), target);
    } finally {
      fs.rmSync(cwd, { recursive: true });
    }
  }
  const changelog = fs.readFileSync(path.join(target, 'debian/changelog'), 'utf8');
  return must(/\((?:\d+:)?(\d+(?:\.\d+)*)/u.exec(changelog)?.[1]);
}

async function download(name: string, cwd: string): Promise<void> {
  for (const folder of ['lists/partial', 'parts', 'cache'])
    fs.mkdirSync(path.join(cwd, folder), { recursive: true });
  const source = `deb-src [signed-by=${KEYRING}] ${await mirror()} ${RELEASE} main\n`;
  fs.writeFileSync(path.join(cwd, 'sources.list'), source);
  const options = Object.entries({
    'Dir::Etc::SourceList': 'sources.list',
    'Dir::Etc::SourceParts': 'parts',
    'Dir::State::Lists': 'lists',
    'Dir::Cache': 'cache',
  }).flatMap(([option, file]) => ['-o', `${option}=${path.join(cwd, file)}`]);
  await run('apt-get', [...options, 'update'], { cwd });
  await run('apt-get', [...options, 'source', '--download-only', name], { cwd });
}

async function mirror(): Promise<string> {
  const query = ['indextargets', '--format', '$(REPO_URI)', 'Label: Debian'];
  const [first = ''] = (await run('apt-get', query)).stdout.split('\n');
  if (first === '') throw new Error('apt knows no Debian mirror; run "apt-get update" first');
  return first;
}
