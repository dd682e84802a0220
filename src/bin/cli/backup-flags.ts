/**
 * The node flags that say where backups may be kept and which keys encrypt them. No flag has a secret as its value, so
 * secrets appear neither in the list of processes nor in `node.json`. Errors do not quote a value that may be a secret.
 */
import path from 'node:path';
import type { BackupSettings } from '../../app/node/config.ts';
import { ConfigError, DEFAULT_S3_REGION } from '../../app/node/config.ts';
import type { FlagValues, Flags } from '../../app/flags/definition.ts';

export const BACKUP_STORE_FLAGS = {
  'backup-dir': {
    value: 'dir|off',
    description:
      'Directory for backup locations of the form `file:NAME`. All nodes must see the same files in it.',
    shownDefault: 'off, or `backups` in the data directory of a demo',
  },
  'backup-s3-endpoint': {
    value: 'url|off',
    description:
      'Server for backup locations of the form `s3://bucket/prefix`, such as `https://s3.eu-west-1.amazonaws.com`.',
    shownDefault: 'off',
  },
  'backup-s3-region': {
    value: 'name',
    description: 'Region for which S3 requests are signed.',
    shownDefault: DEFAULT_S3_REGION,
  },
  'backup-s3-credentials': {
    value: 'file|off',
    description:
      'File with `aws_access_key_id`, `aws_secret_access_key` and optionally `aws_session_token`, in the format of an ' +
      'AWS credentials file. It is reread for each request. Without it, the node uses the environment variables ' +
      '`AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY` and `AWS_SESSION_TOKEN`.',
    shownDefault: 'off',
  },
  'backup-s3-credential-source': {
    value: 'file|aws',
    description:
      'Where S3 credentials come from. With `aws`, the node looks in its environment and the shared AWS files, and then ' +
      "asks for its web identity's, container's or instance's role, which may contact a metadata service.",
    shownDefault: 'file',
  },
  'backup-s3-addressing': {
    value: 'path|virtual',
    description:
      "Whether the bucket is named in the URL's path, or in front of the endpoint's host name.",
    shownDefault: 'path',
  },
  'backup-s3-proxy': {
    value: 'url|env|off',
    description:
      'HTTP or HTTPS proxy for S3 requests. `env` uses `HTTPS_PROXY` or `HTTP_PROXY`, which may contain a password. ' +
      'Hosts in `NO_PROXY` are reached directly.',
    shownDefault: 'off',
  },
  'backup-s3-ca': {
    value: 'file|off',
    description: 'PEM file with the certificate authorities to trust for the S3 endpoint.',
    shownDefault: 'the public authorities',
  },
  'backup-key': {
    value: 'name=file|off',
    description:
      'A key for encrypted backups. The file contains 32 bytes: raw, in base64, or in hex as from `openssl rand -hex 32`. ' +
      'The given keys replace all saved ones.',
    shownDefault: 'off',
    isRepeatable: true,
  },
} as const satisfies Flags;

export type BackupStoreValues = Partial<FlagValues<typeof BACKUP_STORE_FLAGS>>;

/** Throws `ConfigError` for an invalid value. The value `off` clears a saved setting. */
export function backupSettingsOf(values: BackupStoreValues): BackupSettings {
  const setting = (
    name: Exclude<keyof BackupSettings, 'backupKeys'>,
    flag: Exclude<keyof BackupStoreValues, 'backup-key'>,
    parse: (text: string) => string = (text) => path.resolve(text),
  ): BackupSettings => {
    const text = values[flag];
    if (text === undefined) return {};
    if (text === '') throw new ConfigError(`--${flag} must not be empty`);
    return { [name]: text === 'off' ? undefined : parse(text) };
  };
  const choice = (
    name: keyof BackupSettings,
    flag: 'backup-s3-credential-source' | 'backup-s3-addressing',
  ): BackupSettings => {
    const text = values[flag];
    if (text === undefined) return {};
    const choices = BACKUP_STORE_FLAGS[flag].value.split('|');
    if (choices.includes(text)) return { [name]: text };
    throw new ConfigError(`--${flag} takes ${choices.join(' or ')}`);
  };
  const keys = values['backup-key'];
  return {
    ...setting('backupDir', 'backup-dir'),
    ...setting('backupS3Endpoint', 'backup-s3-endpoint', endpointOf),
    ...setting('backupS3Region', 'backup-s3-region', regionOf),
    ...setting('backupS3Credentials', 'backup-s3-credentials'),
    ...choice('backupS3CredentialSource', 'backup-s3-credential-source'),
    ...choice('backupS3Addressing', 'backup-s3-addressing'),
    ...setting('backupS3Proxy', 'backup-s3-proxy', proxyOf),
    ...setting('backupS3Ca', 'backup-s3-ca'),
    ...(keys === undefined ? {} : { backupKeys: keysOf(keys) }),
  };
}

/** Returns undefined unless the text is an HTTP or HTTPS origin and nothing else. */
function originOf(text: string): string | undefined {
  const url = /^https?:\/\//i.test(text) && URL.canParse(text) ? new URL(text) : undefined;
  return url !== undefined && url.href === `${url.origin}/` ? url.origin : undefined;
}

function proxyOf(text: string): string {
  const proxy = text === 'env' ? text : originOf(text);
  if (proxy !== undefined) return proxy;
  throw new ConfigError(
    '--backup-s3-proxy takes http://HOST[:PORT], https://HOST[:PORT] or env; give a proxy with a password in HTTPS_PROXY or HTTP_PROXY, and use env',
  );
}

function endpointOf(text: string): string {
  const origin = originOf(text);
  if (origin !== undefined) return origin;
  throw new ConfigError(
    '--backup-s3-endpoint takes http://HOST[:PORT] or https://HOST[:PORT], without credentials, a bucket or a query',
  );
}

function regionOf(text: string): string {
  if (/^[\w-]{1,64}$/.test(text)) return text;
  throw new ConfigError('--backup-s3-region takes a name such as eu-west-1');
}

function keysOf(texts: readonly string[]): BackupSettings['backupKeys'] {
  if (texts.join() === 'off') return undefined;
  const keys = texts.map((text) => {
    const [, name, file] = /^([\w.-]{1,64})=(.+)$/.exec(text) ?? [];
    if (name !== undefined && file !== undefined) return { name, file: path.resolve(file) };
    throw new ConfigError(
      '--backup-key takes NAME=FILE, where the name has up to 64 letters, digits, ".", "_" and "-"',
    );
  });
  for (const { name, file } of keys) {
    if (keys.some((other) => other.name === name && other.file !== file)) {
      throw new ConfigError(`--backup-key ${name} is given with two different files`);
    }
  }
  return keys;
}
