/** Tests the flags that configure backup stores and keys, and the files that they name. */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { checkBackupSettings } from '../../../src/app/host/stores/check-settings.ts';
import { NodeBackupPorts } from '../../../src/app/host/stores/node-backup-ports.ts';
import { parseCredentials } from '../../../src/app/host/stores/secret-files.ts';
import { parseConfigFile } from '../../../src/bin/cli/config-file.ts';
import { parseFlags } from '../../../src/app/flags/flag-parser.ts';
import { SETTING_FLAGS, argumentsOf, settingsOf } from '../../../src/bin/cli/setting-flags.ts';

let dir: string;

beforeEach(() => void (dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-unit-'))));
afterEach(() => fs.rmSync(dir, { recursive: true }));

const valuesOf = (args: readonly string[]) => parseFlags('quorate start', SETTING_FLAGS, args);
const KEY = Buffer.alloc(32, '\n\xfb\xff ', 'latin1');

it('reach the nodes of a supervisor from a configuration file', () => {
  const text = `backup-dir = b\nbackup-s3-endpoint = HTTP://Host:9000/\nbackup-s3-region = eu-1
    backup-s3-credentials = /c\nbackup-s3-ca = /ca\nbackup-key = k1=/a=1\nbackup-key = k2=/b
    backup-s3-credential-source = file\nbackup-s3-addressing = virtual\nbackup-s3-proxy = http://proxy:3128/`;
  const passedOn = argumentsOf(SETTING_FLAGS, valuesOf(parseConfigFile(text, 'f').args));
  expect(settingsOf(valuesOf(passedOn))).toEqual({
    backupDir: path.resolve('b'),
    backupS3Endpoint: 'http://host:9000',
    backupS3Region: 'eu-1',
    backupS3Credentials: path.resolve('/c'),
    backupS3CredentialSource: 'file',
    backupS3Addressing: 'virtual',
    backupS3Proxy: 'http://proxy:3128',
    backupS3Ca: path.resolve('/ca'),
    backupKeys: [
      { name: 'k1', file: path.resolve('/a=1') },
      { name: 'k2', file: path.resolve('/b') },
    ],
  });
});

it('clear a saved setting with off', () => {
  const settings = settingsOf({ 'backup-dir': 'off', 'backup-key': ['off'] });
  expect(settings).toStrictEqual({ backupDir: undefined, backupKeys: undefined });
});

it.each([
  '--backup-dir=',
  '--backup-s3-endpoint=host:9000',
  '--backup-s3-endpoint=ftp://host',
  '--backup-s3-endpoint=https://me:hunter2@host',
  '--backup-s3-endpoint=https://host/?key=hunter2',
  '--backup-s3-endpoint=https://host/bucket',
  '--backup-s3-region=a/b',
  '--backup-s3-proxy=http://me:hunter2@host',
  '--backup-s3-addressing=host',
  '--backup-s3-credential-source=hunter2',
  '--backup-key=hunter2',
  '--backup-key=k=a --backup-key=k=b',
])('refuse %s without quoting a secret', (line) => {
  expect(() => settingsOf(valuesOf(line.split(' ')))).toThrow(/^--backup-(?!.*hunter2)/);
});

it.each(['latin1', 'hex', 'base64'] as const)('read a key in %s', async (encoding) => {
  const file = path.join(dir, 'key');
  const ports = new NodeBackupPorts({ backupKeys: [{ name: 'k', file }] }, dir);
  for (const end of ['', '\n', '\r\n']) {
    fs.writeFileSync(file, KEY.toString(encoding) + end, 'latin1');
    expect(KEY.equals(await ports.key('k'))).toBe(true);
  }
  fs.writeFileSync(file, KEY.toString(encoding).slice(2), 'latin1');
  await expect(ports.key('k')).rejects.toMatchObject({ code: 'wrong_key' });
});

it('check a file when it is first named, but not at a restart', async () => {
  const settings = { backupKeys: [{ name: 'k', file: path.join(dir, 'hunter2') }] };
  await expect(checkBackupSettings(settings)).rejects.toThrow(
    /^--backup-key k: the file does not exist$/,
  );
  await checkBackupSettings(settings, settings);
  await expect(checkBackupSettings({ backupS3Credentials: dir })).rejects.toThrow('regular file');
});

it('refuse settings that contradict each other, also saved ones', async () => {
  const virtual = checkBackupSettings(
    { backupS3Addressing: 'virtual' },
    { backupS3Endpoint: 'http://127.0.0.1:9000' },
  );
  await expect(virtual).rejects.toThrow('needs a host name');
  const backupS3Credentials = path.join(dir, 'keys');
  fs.writeFileSync(backupS3Credentials, 'aws_access_key_id=id\naws_secret_access_key=s');
  const ignored = checkBackupSettings({ backupS3Credentials }, { backupS3CredentialSource: 'aws' });
  await expect(ignored).rejects.toThrow('the source is aws');
});

it('read credentials from the default profile, or from the only one', () => {
  const keys = 'aws_access_key_id=id\r\n; a comment\r\naws_secret_access_key = s/+= # mine\r\n';
  const parse = (text: string) => parseCredentials(Buffer.from(text));
  const expected = { accessKeyId: 'id', secretAccessKey: 's/+=' };
  expect(parse(`\uFEFF${keys}`)).toEqual(expected);
  expect(parse(`[default]\n${keys}[other]\naws_access_key_id=other`)).toEqual(expected);
  expect(parse(`[a]\n${keys}aws_session_token=t`)).toEqual({ ...expected, sessionToken: 't' });
  expect(() => parse(`[a]\n${keys}[b]\n${keys}`)).toThrow('several profiles');
  expect(() => parse('aws_access_key_id=id')).toThrow('aws_secret_access_key');
});

it.each([
  ['file:x', {}, '--backup-dir'],
  ['s3://bucket', {}, '--backup-s3-endpoint'],
  ['s3://bucket', { backupS3Endpoint: 'http://127.0.0.1:1' }, '--backup-s3-credentials'],
])('have no default for %s', (location, settings, flag) => {
  vi.stubEnv('AWS_ACCESS_KEY_ID', undefined);
  const error = { code: 'not_configured', message: expect.stringContaining(flag) };
  expect(() => new NodeBackupPorts(settings, dir).open(location)).toThrow(
    expect.objectContaining(error),
  );
});
