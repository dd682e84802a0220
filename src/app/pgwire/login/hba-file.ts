/**
 * Parses client authentication rules in the format of PostgreSQL's `pg_hba.conf`. Each line is a rule, whitespace
 * separates fields, commas separate list items, `#` starts a comment, and a quoted word is always a name.
 *
 * PostgreSQL features that Quorate does not support are reported as errors and never skipped. An ignored rule might be
 * the one that keeps an intruder out.
 */
import { parseIp, parseRange } from '../../../../base/ip-address.ts';
import type { AccessRule, AuthMethod, RuleWord } from './access-rules.ts';

export interface HbaFault {
  readonly line: number;
  readonly message: string;
  readonly hint?: string | undefined;
}

export interface HbaFile {
  readonly rules: readonly AccessRule[];
  /** Errors in line order. If there are any, the rules must not be used. */
  readonly faults: readonly HbaFault[];
}

export function parseHba(text: string): HbaFile {
  const rules: AccessRule[] = [];
  const faults: HbaFault[] = [];
  for (const { line, fields } of linesOf(text, faults)) {
    try {
      rules.push(new RuleReader(line, fields).rule());
    } catch (error) {
      if (!(error instanceof Fault)) throw error;
      faults.push({ line, message: error.message, hint: error.hint });
    }
  }
  return { rules, faults: faults.sort((a, b) => a.line - b.line) };
}

class Fault extends Error {
  readonly hint: string | undefined;

  constructor(message: string, hint?: string) {
    super(message);
    this.hint = hint;
  }
}

// -- Words ---------------------------------------------------------------------------------------------------------

type Field = readonly RuleWord[];

interface Line {
  /** Line number. For lines joined by a backslash, it is that of the first. */
  readonly line: number;
  readonly fields: readonly Field[];
}

function linesOf(text: string, faults: HbaFault[]): Line[] {
  const lines: Line[] = [];
  let joined = '';
  let first = 1;
  const physical = text.split(/\r?\n/);
  for (const [i, part] of physical.entries()) {
    if (joined === '') first = i + 1;
    if (part.endsWith('\\') && i + 1 < physical.length) {
      joined += part.slice(0, -1);
      continue;
    }
    const fields = fieldsOf(joined + part);
    joined = '';
    if (fields === undefined) faults.push({ line: first, message: 'unterminated quoted string' });
    else if (fields.length > 0) lines.push({ line: first, fields });
  }
  return lines;
}

/** Splits a line into fields. Returns undefined if a quote is not closed. */
function fieldsOf(line: string): Field[] | undefined {
  const fields: RuleWord[][] = [];
  const pattern = /\s*(?:(#.*)|(,)|((?:"[^"]*"|[^\s,"#])+))/y;
  let isInList = false;
  const end = line.trimEnd().length;
  while (pattern.lastIndex < end) {
    const match = pattern.exec(line);
    if (match === null) return undefined;
    const [, comment, comma, word] = match;
    if (comment !== undefined) break;
    if (comma !== undefined) {
      isInList = true;
      continue;
    }
    const text = word ?? '';
    const read = { text: text.replaceAll('"', ''), isQuoted: text.startsWith('"') };
    if (isInList && fields.length > 0) fields.at(-1)?.push(read);
    else fields.push([read]);
    isInList = false;
  }
  return fields;
}

// -- Rules ---------------------------------------------------------------------------------------------------------

const TYPES: readonly string[] = ['local', 'host', 'hostssl', 'hostnossl'];
const METHODS: readonly string[] = ['trust', 'reject', 'scram-sha-256', 'cert'];
/** PostgreSQL's authentication methods that Quorate does not support, each with a hint on what to use instead. */
const OTHER_METHODS: Readonly<Record<string, string>> = {
  md5: 'Use scram-sha-256.',
  password: 'Use scram-sha-256.',
  ident: 'Use trust or scram-sha-256.',
  peer: 'Use trust or scram-sha-256.',
  ...Object.fromEntries(
    ['gss', 'sspi', 'pam', 'bsd', 'ldap', 'radius', 'oauth'].map((name) => [
      name,
      'Use scram-sha-256 or cert.',
    ]),
  ),
};

class RuleReader {
  readonly #line: number;
  readonly #fields: readonly Field[];
  #at = 0;

  constructor(line: number, fields: readonly Field[]) {
    this.#line = line;
    this.#fields = fields;
  }

  rule(): AccessRule {
    const type = this.#type();
    const databases = this.#names('database');
    const users = this.#names('role');
    const address = type === 'local' ? undefined : this.#address();
    const method = this.#method();
    const clientCert = this.#clientCert(type);
    if (method === 'cert' && type !== 'hostssl') {
      throw new Fault('cert authentication is only supported on hostssl connections');
    }
    const line = this.#line;
    return { line, type, databases, users, address, method, clientCert };
  }

  #next(what: string): Field {
    const field = this.#fields[this.#at++];
    if (field === undefined) throw new Fault(`end-of-line before ${what}`);
    return field;
  }

  #one(what: string): string {
    const [word, ...others] = this.#next(what);
    if (others.length > 0)
      throw new Fault(`multiple values in ${what}`, 'Specify exactly one value.');
    return word?.text ?? '';
  }

  #type(): AccessRule['type'] {
    const type = this.#one('connection type');
    if (TYPES.includes(type)) return type as AccessRule['type'];
    const isInclusion = type.startsWith('include') || type.startsWith('@');
    throw new Fault(
      isInclusion ? 'other files cannot be included' : `invalid connection type "${type}"`,
      isInclusion ? undefined : `Valid connection types are ${TYPES.join(', ')}.`,
    );
  }

  #names(what: 'database' | 'role'): Field {
    const words = this.#next(`${what} specification`);
    for (const { text, isQuoted } of words) {
      if (isQuoted) continue;
      if (text.startsWith('@')) throw new Fault('other files cannot be included');
      if (text.startsWith('/')) throw new Fault('regular expressions are not supported');
    }
    return words;
  }

  #address(): AccessRule['address'] {
    const text = this.#one('IP address specification');
    if (text === 'all' || text === 'samehost' || text === 'samenet') return text;
    const range = parseRange(text);
    if (range === undefined) throw this.#noAddress(text);
    if (text.includes('/')) return range;
    const mask = this.#fields[this.#at]?.[0]?.text ?? '';
    const parsed = parseIp(mask);
    if (parsed === undefined) {
      throw new Fault(
        `"${text}" has neither a CIDR prefix length nor a netmask`,
        `Write ${text}/${range.version === 4 ? 32 : 128} to match only this address.`,
      );
    }
    this.#at++;
    if (parsed.version !== range.version) throw new Fault('IP address and mask do not match');
    return { ...range, mask: parsed.value };
  }

  #noAddress(text: string): Fault {
    if (/^[\d.:/a-f]*$/i.test(text) && /[.:]/.test(text)) {
      return new Fault(`invalid IP address "${text}"`);
    }
    return new Fault(
      `host names such as "${text}" are not supported`,
      'Use an IP address in CIDR notation, such as 10.1.2.3/32.',
    );
  }

  #method(): AuthMethod {
    const method = this.#one('authentication method');
    if (METHODS.includes(method)) return method as AuthMethod;
    const instead = Object.hasOwn(OTHER_METHODS, method) ? OTHER_METHODS[method] : undefined;
    if (instead !== undefined) {
      throw new Fault(`authentication method "${method}" is not supported`, instead);
    }
    const hint = `Supported methods are ${METHODS.join(', ')}.`;
    throw new Fault(`invalid authentication method "${method}"`, hint);
  }

  /** Parses the rule's options. Only `clientcert` is supported. */
  #clientCert(type: AccessRule['type']): AccessRule['clientCert'] {
    let found: AccessRule['clientCert'];
    while (this.#at < this.#fields.length) {
      const option = this.#one('authentication option');
      const [, name = '', value = ''] = /^([^=]+)=(.*)$/.exec(option) ?? [];
      if (name === '') {
        throw new Fault(`authentication option not in name=value format: ${option}`);
      }
      if (name !== 'clientcert') {
        throw new Fault(
          `authentication option "${name}" is not supported`,
          'The only supported option is clientcert.',
        );
      }
      if (type !== 'hostssl') {
        throw new Fault('clientcert can only be configured for "hostssl" rows');
      }
      if (value !== 'verify-ca' && value !== 'verify-full') {
        const hint = 'Valid values are verify-ca and verify-full.';
        throw new Fault(`invalid value for clientcert: "${value}"`, hint);
      }
      found = value;
    }
    return found;
  }
}
