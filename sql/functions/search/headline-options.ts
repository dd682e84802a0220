/** Parses the options argument of `ts_headline`. */
import { SqlError } from '../../errors/sql-error.ts';

export interface HeadlineOptions {
  maxwords: number;
  minwords: number;
  shortword: number;
  maxfragments: number;
  startsel: string;
  stopsel: string;
  fragmentdelimiter: string;
  highlightall: boolean;
}

const DEFAULTS: Readonly<HeadlineOptions> = {
  maxwords: 35,
  minwords: 15,
  shortword: 3,
  maxfragments: 0,
  startsel: '<b>',
  stopsel: '</b>',
  fragmentdelimiter: ' ... ',
  highlightall: false,
};

const PAIR =
  /[\s,]*(?:$|(?:"([^"]*)"|([^\s=,][^\s=]*))\s*=\s*(?:"((?:[^"]|"")*)"|E?'((?:[^']|'')*)'|([^\s"'][^\s,]*)))/y;

function* pairsIn(text: string): Iterable<readonly [string, string]> {
  for (let at = 0; at < text.length; at = PAIR.lastIndex) {
    PAIR.lastIndex = at;
    const found = PAIR.exec(text);
    if (found === null) throw new SqlError('42601', `invalid parameter list format: "${text}"`);
    const [, quotedName, name = quotedName, double, single, plain] = found;
    const value = double?.replaceAll('""', '"') ?? single?.replace(/(['\\])\1/g, '$1') ?? plain;
    if (name !== undefined) yield [name, value ?? ''];
  }
}

export function headlineOptions(text: string): HeadlineOptions {
  const options = { ...DEFAULTS };
  for (const [written, value] of [...pairsIn(text)]) {
    const name = written.toLowerCase();
    if (name === 'highlightall') options[name] = /^(1|on|true|t|y|yes)$/i.test(value);
    else if (name === 'startsel' || name === 'stopsel' || name === 'fragmentdelimiter') {
      options[name] = value;
    } else if (!Object.hasOwn(DEFAULTS, name)) {
      throw new SqlError('22023', `unrecognized headline parameter: "${written}"`);
    } else if (/^\s*[-+]?\d+\s*$/.test(value)) Object.assign(options, { [name]: Number(value) });
    else throw new SqlError('22P02', `invalid input syntax for type integer: "${value}"`);
  }
  const faults = {
    'MinWords should be less than MaxWords': options.minwords >= options.maxwords,
    'MinWords should be positive': options.minwords <= 0,
    'ShortWord should be >= 0': options.shortword < 0,
    'MaxFragments should be >= 0': options.maxfragments < 0,
  };
  const [fault] = Object.entries(faults).find(([, exists]) => exists) ?? [];
  if (fault !== undefined && !options.highlightall) throw new SqlError('22023', fault);
  return options;
}
