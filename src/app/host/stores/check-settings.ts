/**
 * Checks new backup settings when a node is started, so that a mistake is noticed before the first backup. Saved
 * settings are not checked again: a missing key file or mount must not keep the database from restarting.
 */
import fs from 'node:fs';
import net from 'node:net';
import type { BackupSettings } from '../../node/config.ts';
import { ConfigError } from '../../node/config.ts';
import { parseCertificates, parseCredentials, parseKey, readSecretFile } from './secret-files.ts';

export async function checkBackupSettings(
  stated: BackupSettings,
  saved: BackupSettings = {},
): Promise<void> {
  const check = async (
    flag: string,
    [file, savedFile]: readonly (string | undefined)[],
    parse: (content: Buffer) => unknown,
  ): Promise<void> => {
    if (file === undefined || file === savedFile) return;
    try {
      parse(await readSecretFile(file));
    } catch (error) {
      throw new ConfigError(`${flag}: ${(error as Error).message}`);
    }
  };
  const credentials = [stated.backupS3Credentials, saved.backupS3Credentials];
  await check('--backup-s3-credentials', credentials, parseCredentials);
  await check('--backup-s3-ca', [stated.backupS3Ca, saved.backupS3Ca], parseCertificates);
  for (const { name, file } of stated.backupKeys ?? []) {
    const savedFile = saved.backupKeys?.find((key) => key.name === name)?.file;
    await check(`--backup-key ${name}`, [file, savedFile], parseKey);
  }
  const {
    backupS3Addressing,
    backupS3CredentialSource,
    backupS3Endpoint: endpoint,
  } = { ...saved, ...stated };
  if (backupS3Addressing === 'virtual' && endpoint !== undefined) {
    const { hostname } = new URL(endpoint);
    if (net.isIPv4(hostname) || hostname.startsWith('['))
      throw new ConfigError(
        '--backup-s3-addressing virtual needs a host name in --backup-s3-endpoint, not an IP address',
      );
  }
  if (backupS3CredentialSource === 'aws' && stated.backupS3Credentials !== undefined)
    throw new ConfigError(
      '--backup-s3-credentials needs --backup-s3-credential-source file, but the source is aws',
    );
  const { backupDir: dir } = stated;
  if (dir !== undefined && dir !== saved.backupDir && fs.existsSync(dir)) {
    if (!fs.statSync(dir).isDirectory())
      throw new ConfigError(`--backup-dir: ${dir} is not a directory`);
  }
}
