/** Reads and writes `host.json`, in which a supervisor saves what belongs to the host and not to one node. */
import fs from 'node:fs';
import path from 'node:path';
import { ConfigError, isPort } from '../../node/config.ts';
import { replaceFile } from './node-file.ts';

export interface HostSettings {
  /** The value of `--shared-port`. Undefined if it has never been set. */
  readonly sharedPort?: number | 'off' | undefined;
  /** The number of nodes that the first start chose. It is set only until all of them have joined the cluster. */
  readonly plannedNodes?: number | undefined;
}

/** Returns no settings if the file does not exist. Throws `ConfigError` if it is damaged or unreadable. */
export function readHostSettings(dataDir: string): HostSettings {
  const file = fileOf(dataDir);
  if (!fs.existsSync(file)) return {};
  try {
    const { sharedPort, plannedNodes } = JSON.parse(fs.readFileSync(file, 'utf8')) as HostSettings;
    const isValid =
      (sharedPort === undefined || sharedPort === 'off' || isPort(sharedPort)) &&
      Number.isSafeInteger(plannedNodes ?? 0);
    if (isValid) return { sharedPort, plannedNodes };
  } catch {
    // The advice below fits every failure.
  }
  throw new ConfigError(`cannot read ${file}: delete it, and give --shared-port again`);
}

/** Saves the settings durably if they have changed. The caller must hold the directory lock. */
export function saveHostSettings(dataDir: string, settings: HostSettings): void {
  const { sharedPort, plannedNodes } = readHostSettings(dataDir);
  if (sharedPort === settings.sharedPort && plannedNodes === settings.plannedNodes) return;
  replaceFile(fileOf(dataDir), `${JSON.stringify(settings, undefined, 2)}\n`);
}

function fileOf(dataDir: string): string {
  return path.join(dataDir, 'host.json');
}
