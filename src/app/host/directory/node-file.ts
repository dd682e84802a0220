/** Reads and writes a node's `node.json`, and the marker file that records its removal from the cluster. */
import fs from 'node:fs';
import path from 'node:path';
import { isRemoved } from '../../../../cluster/membership/membership-record.ts';
import { syncDirectoryNow } from '../../../../base/env/node/disk/directory-sync.ts';
import type { NodeConfig } from '../../node/config.ts';
import { ConfigError, decodeConfig, encodeConfig } from '../../node/config.ts';
import { renameNow } from '../../../../base/env/node/disk/rename.ts';

export const CONFIG_FILE = 'node.json';
const REMOVED_FILE = 'struck-off';

export function configFileOf(dir: string): string {
  return path.join(dir, CONFIG_FILE);
}

/**
 * Returns undefined if no node has been started in `dir`. Throws `ConfigError` if the file is damaged or unreadable.
 */
export function readConfig(dir: string): NodeConfig | undefined {
  const file = configFileOf(dir);
  let text: string;
  try {
    text = fs.readFileSync(file, 'utf8');
  } catch (cause) {
    const { code = String(cause) } = cause as NodeJS.ErrnoException;
    if (code === 'ENOENT' || code === 'ENOTDIR') return undefined;
    throw new ConfigError(`cannot read ${file}: ${code}`);
  }
  return decodeConfig(text, file);
}

/** Saves the configuration durably. The caller must hold the directory lock or have just created the directory. */
export function saveConfig(dir: string, config: NodeConfig): void {
  replaceFile(configFileOf(dir), encodeConfig(config));
}

export function replaceFile(file: string, text: string): void {
  const dir = path.dirname(file);
  try {
    fs.writeFileSync(`${file}.new`, text, { flush: true });
    renameNow(`${file}.new`, file);
    syncDirectoryNow({ directory: dir, file });
  } catch (cause) {
    throw new ConfigError(`cannot write to ${dir}: ${String(cause)}`);
  }
}

/** Returns the path of the file that exists while `quorate recover` has not finished with the directory. */
export function recoveryFileOf(dir: string): string {
  return path.join(dir, 'recovery.json');
}

/** Permanently marks the node as removed, so that no process starts on the directory again. */
export function writeRemovedMarker(dir: string): void {
  replaceFile(path.join(dir, REMOVED_FILE), '');
}

export function belongsToRemovedNode(dir: string, config: NodeConfig | undefined): boolean {
  if (fs.existsSync(path.join(dir, REMOVED_FILE))) return true;
  return config?.roster !== undefined && isRemoved(config.roster, config.nodeId);
}

const UNLESS_RECOVERED =
  'unless `quorate recover` declared it lost, in which case it may contain writes that the cluster has lost';

export function removalNotice(id: number, dir: string): string {
  return `node ${id} has been removed from the cluster: ${dir} can be deleted, ${UNLESS_RECOVERED}`;
}
