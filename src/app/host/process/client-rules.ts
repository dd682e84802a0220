/**
 * Reads the client authentication rules (the equivalent of `pg_hba.conf`). The file is read at startup, on reload, and
 * to inspect it before a reload.
 */
import fs from 'node:fs';
import path from 'node:path';
import { formatIp } from '../../../../base/ip-address.ts';
import { ConfigError } from '../../node/config.ts';
import type { ListenConfig } from '../../node/listen-addresses.ts';
import { reachableFromOutside } from '../../node/listen-addresses.ts';
import type { AccessRule, AccessRules } from '../../pgwire/login/access-rules.ts';
import { securityProblemOf } from '../../pgwire/login/access-rules.ts';
import { BUILT_IN_RULES, INSECURE_RULES } from '../../pgwire/login/built-in-rules.ts';
import type { HbaFault } from '../../pgwire/login/hba-file.ts';
import { parseHba } from '../../pgwire/login/hba-file.ts';
import type { WrittenRule } from '../../../../sql/session/session-api.ts';

/** The rules file in the node's data directory, used unless `--hba` names another. */
const HBA_FILE = 'hba.conf';

export interface ReadRules {
  readonly rules: AccessRules;
  /** Path of the rules file, or undefined if the built-in rules apply. */
  readonly file: string | undefined;
}

/**
 * Loads the rules. Throws a `ConfigError` that lists every line that is malformed or would admit remote clients
 * insecurely.
 */
export function readRules(dir: string, config: ListenConfig): ReadRules {
  const { listen, certs } = config.settings;
  const outside = exposedAddress(config);
  if (listen !== undefined && certs === undefined && outside !== undefined) {
    throw new ConfigError(
      `--listen ${outside} accepts remote clients, which requires TLS: provide certificates ` +
        'with --certs DIR, or use --insecure-network on if the network is fully trusted',
    );
  }
  const { rules, faults, file } = examine(dir, config);
  if (faults.length > 0) {
    const lines = faults.map((fault) => `${file ?? ''}:${fault.line}: ${describe(fault)}`);
    throw new ConfigError(lines.join('\n  '));
  }
  return { rules, file };
}

/** Returns the rules as they are in the file now, including invalid lines with their errors. */
export function writtenRules(dir: string, config: ListenConfig): readonly WrittenRule[] {
  const { rules, faults } = examine(dir, config);
  const wrong = new Set(faults.map(({ line }) => line));
  return [
    ...rules.rules.filter(({ line }) => !wrong.has(line)).map(toWrittenRule),
    ...faults.map((fault) => ({ line: fault.line, error: describe(fault) })),
  ].sort((a, b) => a.line - b.line);
}

/** Returns the path of the directory's rules file if it has one. A symlink counts even if its target is missing. */
export function rulesFileIn(dir: string): string | undefined {
  const file = path.join(dir, HBA_FILE);
  return fs.lstatSync(file, { throwIfNoEntry: false }) === undefined ? undefined : file;
}

interface Examined extends ReadRules {
  readonly faults: readonly HbaFault[];
}

function examine(dir: string, config: ListenConfig): Examined {
  const { hbaFile, isNetworkInsecure } = config.settings;
  const file = hbaFile ?? path.join(dir, HBA_FILE);
  let text: string;
  try {
    text = fs.readFileSync(file, 'utf8');
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    if (code !== 'ENOENT' || (hbaFile ?? rulesFileIn(dir)) !== undefined) {
      throw new ConfigError(
        `cannot read the client authentication rules in ${file} (${String(code)})`,
      );
    }
    const rules = isNetworkInsecure ? INSECURE_RULES : BUILT_IN_RULES;
    return { rules, faults: [], file: undefined };
  }
  const { rules, faults } = parseHba(text);
  const open =
    exposedAddress(config) === undefined ? [] : rules.flatMap((rule) => faultOf(rule) ?? []);
  return { rules: { rules, areBuiltIn: false }, faults: [...faults, ...open], file };
}

/**
 * Returns a listen address that other machines can reach, and that therefore needs secure rules. Returns undefined if
 * there is none, or with `--insecure-network on`.
 */
function exposedAddress(config: ListenConfig): string | undefined {
  return config.settings.isNetworkInsecure ? undefined : reachableFromOutside(config);
}

function faultOf(rule: AccessRule): HbaFault | undefined {
  const found = securityProblemOf(rule);
  if (found === undefined) return undefined;
  const hint = `To fix the rule, ${found.hint}. To allow it anyway, start with --insecure-network on`;
  return { line: rule.line, message: found.what, hint };
}

function describe({ message, hint }: HbaFault): string {
  return hint === undefined ? message : `${message}. ${hint}`;
}

function toWrittenRule({
  line,
  type,
  databases,
  users,
  address,
  method,
  clientCert,
}: AccessRule): WrittenRule {
  const range = typeof address === 'object' ? address : undefined;
  return {
    line,
    type,
    databases: databases.map(({ text }) => text),
    users: users.map(({ text }) => text),
    address: typeof address === 'string' ? address : range && formatIp(range),
    mask: range && formatIp({ version: range.version, value: range.mask }),
    method,
    options: clientCert && [`clientcert=${clientCert}`],
  };
}
