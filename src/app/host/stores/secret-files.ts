/**
 * Reads the files that hold backup keys, S3 credentials and CA certificates. No error quotes their content. Errors do
 * not quote the path either, because a user may have given the secret itself in its place.
 */
import fs from 'node:fs';
import { errnoOf } from './file-queue.ts';

const FILE_BYTES_MAX = 1 << 20;
const KEY_BYTES = 32;

export interface S3Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

/** Rejects with an `Error` whose message continues a sentence about the flag, like the parsers in this file. */
export async function readSecretFile(file: string): Promise<Buffer> {
  try {
    const stats = await fs.promises.stat(file);
    if (stats.isFile() && stats.size <= FILE_BYTES_MAX) return await fs.promises.readFile(file);
  } catch (error) {
    const errno = errnoOf(error);
    throw new Error(
      errno === 'ENOENT' ? 'the file does not exist' : `cannot read the file (${errno})`,
    );
  }
  throw new Error('the path must name a regular file of at most 1 MiB');
}

export function parseKey(content: Buffer): Uint8Array {
  const text = content.toString('latin1');
  if (/^\r?\n$|^$/.test(text.slice(KEY_BYTES)) && content.length >= KEY_BYTES) {
    return content.subarray(0, KEY_BYTES);
  }
  const encoded = content.toString().trim();
  if (/^[0-9a-f]{64}$/i.test(encoded)) return Buffer.from(encoded, 'hex');
  if (/^[\w+/-]{43}=?$/.test(encoded)) return Buffer.from(encoded, 'base64');
  throw new Error(
    'the file must contain 32 bytes, as they are, in hex or in base64; create one with "openssl rand -hex 32"',
  );
}

/** Parses an AWS credentials file. It uses the profile `default`, or else the only profile. */
export function parseCredentials(content: Buffer): S3Credentials {
  const profiles = new Map<string, Map<string, string>>();
  let profile = 'default';
  for (const line of content.toString().split(/\r\n|\n|\r/)) {
    const text = line.trim().replace(/\s[#;].*/, '');
    profile = /^\[(.*)\]/.exec(text)?.[1]?.trim() ?? profile;
    const [, name, value] = /^(\w+)\s*=\s*(.*)$/.exec(text) ?? [];
    if (name === undefined || value === undefined) continue;
    const values = profiles.get(profile) ?? new Map<string, string>();
    profiles.set(profile, values.set(name.toLowerCase(), value.trim()));
  }
  if (profiles.size > 1 && !profiles.has('default')) {
    throw new Error('the file has several profiles, but none is named [default]');
  }
  const values = profiles.get('default') ?? [...profiles.values()][0];
  const valueOf = (name: string): string => {
    const value = values?.get(name) ?? '';
    if (value === '') throw new Error(`the file has no line "${name} = ..."`);
    if (!/^[ -~]+$/.test(value)) throw new Error(`${name} contains a character that is not ASCII`);
    return value;
  };
  const keys = {
    accessKeyId: valueOf('aws_access_key_id'),
    secretAccessKey: valueOf('aws_secret_access_key'),
  };
  const hasToken = (values?.get('aws_session_token') ?? '') !== '';
  return hasToken ? { ...keys, sessionToken: valueOf('aws_session_token') } : keys;
}

export function parseCertificates(content: Buffer): string {
  const text = content.toString();
  if (text.includes('-----BEGIN CERTIFICATE-----')) return text;
  throw new Error('the file must contain certificates in PEM format');
}
