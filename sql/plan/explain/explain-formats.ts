/** Writes EXPLAIN output in PostgreSQL's JSON, YAML and XML formats. */

export type ExplainFormat = 'text' | 'json' | 'yaml' | 'xml';

export type ExplainValue =
  | string
  | number
  | readonly ExplainValue[]
  | { readonly [name: string]: ExplainValue };

export function formatExplainValue(
  format: Exclude<ExplainFormat, 'text'>,
  query: ExplainValue,
): string {
  if (format === 'json') return JSON.stringify([query], undefined, 2);
  if (format === 'yaml') return yamlOf([query], '').join('\n');
  const lines = xmlOf('Query', query, '  ');
  return ['<explain xmlns="http://www.postgresql.org/2009/explain">', ...lines, '</explain>'].join(
    '\n',
  );
}

function yamlOf(shown: ExplainValue, indent: string): string[] {
  if (isList(shown)) {
    return shown.flatMap((each) => {
      const [first = '', ...rest] = yamlOf(each, `${indent}  `);
      return [`${indent}- ${first.trimStart()}`, ...rest];
    });
  }
  // A JSON scalar is also valid YAML.
  if (typeof shown !== 'object') return [`${indent}${JSON.stringify(shown)}`];
  return Object.entries(shown).flatMap(([name, value]) => {
    if (typeof value !== 'object') return [`${indent}${name}: ${JSON.stringify(value)}`];
    return [`${indent}${name}: `, ...yamlOf(value, `${indent}  `)];
  });
}

const ENTITIES: Readonly<Record<string, string>> = { '&': '&amp;', '<': '&lt;', '>': '&gt;' };

function xmlOf(name: string, shown: ExplainValue, indent: string): string[] {
  const tag = name.replace(/[^\w.-]/g, '-');
  if (typeof shown !== 'object') {
    const text = String(shown).replace(/[&<>]/g, (char) => ENTITIES[char] ?? char);
    return [`${indent}<${tag}>${text}</${tag}>`];
  }
  const inner = `${indent}  `;
  const lines = isList(shown)
    ? shown.flatMap((each) => xmlOf(name === 'Plans' ? 'Plan' : 'Item', each, inner))
    : Object.entries(shown).flatMap(([below, value]) => xmlOf(below, value, inner));
  return [`${indent}<${tag}>`, ...lines, `${indent}</${tag}>`];
}

function isList(shown: ExplainValue): shown is readonly ExplainValue[] {
  return Array.isArray(shown);
}
