/**
 * Style rules enforced as tests. They check file headers, vocabulary, file names, that links and names in the
 * documentation resolve, and that the protocol document has a paragraph for every rule.
 */
import fs from 'node:fs';
import path from 'node:path';
import { describe, expect, it } from 'vitest';
import { withSlashes } from './support/systems.ts';

const root = path.resolve(import.meta.dirname, '..');
const SOURCE_DIRS = ['base', 'src', 'sql', 'storage', 'cluster', 'bench'];

function filesUnder(dir: string, ending: RegExp): string[] {
  const full = path.join(root, dir);
  if (!fs.existsSync(full)) return [];
  return fs
    .readdirSync(full, { recursive: true, encoding: 'utf8' })
    .map((name) => withSlashes(path.join(dir, name)))
    .filter((name) => ending.test(name) && !name.includes('node_modules'))
    .sort();
}

const sources = SOURCE_DIRS.flatMap((dir) => filesUnder(dir, /\.(tsx?|mjs|css)$/));
const tests = filesUnder('test', /\.ts$/);
const stories = filesUnder('test', /\.(mjs|txt)$/);
const docs = [
  ...fs.readdirSync(root).filter((name) => name.endsWith('.md')),
  ...['docs', 'bench', 'test'].flatMap((dir) => filesUnder(dir, /\.md$/)),
];
const decisions = filesUnder('docs/internals/adr', /\d{4}-.+\.md$/);
const texts = new Map<string, string>();

function read(file: string): string {
  return texts.getOrInsertComputed(file, () => fs.readFileSync(path.join(root, file), 'utf8'));
}

const proseOf = (file: string): string => read(file).replace(/```[\s\S]*?```/g, '');

const LINE_MAX = 120;
const CELL_MAX = 90;

/** Generated pages may have long table cells, because nobody edits them as plain text. */
const isGenerated = (file: string): boolean =>
  read(file).includes('\n> This page is generated from');

/** Returns the link anchors that GitHub generates from a file's headings. */
function anchorsOf(file: string): readonly string[] {
  return [...proseOf(file).matchAll(/^#+ (.+)$/gm)].map(([, heading = '']) =>
    heading
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, '')
      .replaceAll(' ', '-'),
  );
}

/** Private words that the project no longer uses, each with the usual term. */
const RETIRED_TERMS: Readonly<Record<string, string>> = {
  anew: 'again, rebuilt',
  Breather: 'Yielder',
  'give way': 'yield',
  'gives way': 'yields',
  'has no say': 'is not a voting member',
  'its kin': 'related cases',
  learnt: 'learned',
  'memory table': 'memtable',
  Patience: 'timeouts',
  'put aside': 'spill',
  unasked: 'automatically',
};

/** Words that are acceptable in a sentence, but not in a name. Each has an example of a better word. */
const RETIRED_IN_NAMES: Readonly<Record<string, string>> = {
  amiss: 'needingRepair',
  dear: 'expensive',
  delicate: 'volatile',
  heir: 'transferTarget',
  heirs: 'transferTargets',
  lately: 'recently',
  meant: 'matches, selected',
  mend: 'repair',
  misfit: 'mismatch',
  news: 'changes, invalidation',
  onlooker: 'inspector',
  said: 'output, reply, declared',
  says: 'description, caption',
  stranger: 'outsider, unknown',
  struck: 'removed',
  surroundings: 'context',
  tell: 'report, notify',
  telling: 'restrictive',
  tells: 'reports, notifies',
  told: 'reported',
  wish: 'requested',
  wished: 'requested',
};

/** Fields that keep a retired word, because nodes of the previous release send them. */
const RELEASED_NAMES: ReadonlySet<string> = new Set(['heirs']);

const COMMENT_OR_STRING =
  /\/\/.*|\/\*[^]*?\*\/|'(?:[^'\\\n]|\\.)*'|"(?:[^"\\\n]|\\.)*"|`(?:[^`\\]|\\[^])*`/g;

/** A comment that begins with one of these words has no subject. */
const NO_SUBJECT = /(?:\/\*\*|(?<!\/\/.*\n\s*)\/\/)\s+(?:\* )?(?:Of|Who|Whoever|The same)\b.*/g;

/** Returns true if two names differ in only one letter. Names that differ in a digit count as distinct. */
function areAlike(a: string, b: string): boolean {
  let start = 0;
  while (start < a.length && a[start] === b[start]) start++;
  const shorter = Math.min(a.length, b.length) - start;
  let end = 0;
  while (end < shorter && a.at(-1 - end) === b.at(-1 - end)) end++;
  const rest = [a, b].map((name) => name.slice(start, name.length - end));
  return a !== b && rest.every((part) => /^[a-z]?$/.test(part));
}

/** The document that defines the protocol's rules. Each rule has its own heading and one paragraph. */
const PROTOCOL = 'docs/internals/invariants-and-proofs.md';
const RULE = /^### ([A-Z]+-\d+)\n\n(\*\*.+(?:\n.+)*)\n(?=\n#|$(?!\n))/gm;

describe('tidy', () => {
  it('every source file opens with a header', () => {
    const without = sources.filter((file) => {
      const text = read(file).replace(/^#!.*\n/, '');
      return !text.startsWith('/**') && !text.startsWith('//') && !text.startsWith('/*');
    });
    expect(without).toEqual([]);
  });

  it('nothing is left unfinished or switched off', () => {
    const words = /\b(FIXME|XXX)\b|TODO(?!\(adr-\d{4}\))|\b(it|test|describe)\.(only|skip)\b/;
    const self = 'test/tidy.test.ts';
    const bad = [...sources, ...tests].filter((file) => file !== self && words.test(read(file)));
    expect(bad).toEqual([]);
  });

  it('sources and documents use the usual terms', () => {
    const words = new RegExp(`\\b(?:${Object.keys(RETIRED_TERMS).join('|')})\\b`, 'g');
    const wrong = [...sources, ...docs].flatMap((file) =>
      (read(file).match(words) ?? []).map((word) => `${file}: ${word} (${RETIRED_TERMS[word]})`),
    );
    expect(wrong).toEqual([]);
  });

  it('identifiers and file names use the usual terms', () => {
    const terms = Object.entries({ ...RETIRED_TERMS, ...RETIRED_IN_NAMES });
    const usual = new Map(terms.map(([word, term]) => [word.toLowerCase(), term]));
    const self = 'test/tidy.test.ts';
    const files = [...sources, ...tests].filter((file) => file.endsWith('.ts') && file !== self);
    const wrong = files.flatMap((file) => {
      const code = `${file} ${read(file).replace(COMMENT_OR_STRING, ' ')}`;
      const names = [...new Set(code.match(/\w+/g))].filter((name) => !RELEASED_NAMES.has(name));
      return names.flatMap((name) =>
        (name.match(/[A-Z]+(?![a-z])|[A-Z]?[a-z]+/g) ?? []).flatMap((word) => {
          const term = usual.get(word.toLowerCase());
          return term === undefined ? [] : `${file}: ${name} (${term})`;
        }),
      );
    });
    expect(wrong).toEqual([]);
  });

  it('generic DDL names no kind of object', () => {
    const registry = read('sql/objects/all-kinds.ts').matchAll(/^ {2}'?([a-z ]+)'?: \{/gm);
    // Columns belong to the address of every object. object-kind.ts maps addresses to kinds.
    const kinds = [...registry].map(([, kind]) => kind).filter((kind) => kind !== 'column');
    expect(kinds).toContain('publication');
    const kind = `'(?:${kinds.join('|')}|[a-zA-Z])'`;
    const named = new RegExp(`(?:kind [!=]== |case |\\[(?='\\w+',))${kind}`, 'g');
    const generic = sources.filter(
      (file) => path.dirname(file) === 'sql/ddl' && !file.includes('object-kind'),
    );
    const wrong = [...generic, 'sql/objects/role/owned-objects.ts'].flatMap((file) =>
      (read(file).match(named) ?? []).map((text) => `${file}: ${text}`),
    );
    expect(wrong).toEqual([]);
  });

  it('the coordinator follows splits, repeats a commit and sets the snapshot in one place each', () => {
    const gateway = sources.filter((file) => file.startsWith('cluster/gateway'));
    const placesOf = (code: RegExp): string[] =>
      gateway.flatMap((file) => (read(file).match(code) ?? []).map(() => path.basename(file)));
    expect(placesOf(/const MOVE\w*_MAX\b|let moves\b/g)).toEqual(['by-range.ts']);
    expect(placesOf(/(?<!function )attemptCommit\(/g)).toEqual(['commit.ts']);
    expect(read('cluster/gateway/reads/txn-snapshot.ts').match(/this\.ts = /g)).toHaveLength(1);
    expect(placesOf(/snapshot\.ts (\?\?)?= /g)).toEqual([]);
  });

  it("the gateway's files import each other without a cycle, counting types", () => {
    const done = new Set<string>();
    const cycles: string[] = [];
    const visit = (file: string, above: readonly string[]): void => {
      if (!file.startsWith('cluster/gateway/') || done.has(file)) return;
      if (above.includes(file)) {
        cycles.push([...above.slice(above.indexOf(file)), file].join(' -> '));
        return;
      }
      for (const [target] of read(file).matchAll(/(?<=(?:from |import[ (])')\.[^']+/g))
        visit(path.posix.join(path.dirname(file), target), [...above, file]);
      done.add(file);
    };
    for (const file of sources) visit(file, []);
    expect(cycles).toEqual([]);
  });

  it('only the platform port names operating systems', () => {
    const named = /(?:process\.platform|os\.platform\(\)) [!=]==|'(?:win32|darwin)'/;
    expect(sources.filter((file) => named.test(read(file)))).toEqual([]);
  });

  it('comments name their subject', () => {
    const wrong = [...sources, ...tests].flatMap((file) =>
      (read(file).match(NO_SUBJECT) ?? []).map((comment) => `${file}: ${comment}`),
    );
    expect(wrong).toEqual([]);
  });

  it('no directory has two nearly identical file names', () => {
    const parsed = sources.map((file) => ({ file, ...path.parse(file) }));
    const alike = parsed.flatMap((a) =>
      parsed
        .filter((b) => a.dir === b.dir && a.file < b.file && areAlike(a.name, b.name))
        .map((b) => `${a.file}, ${b.file}`),
    );
    expect(alike).toEqual([]);
  });

  it('every document has one title, and its relative links resolve', () => {
    const wrong: string[] = [];
    for (const file of docs) {
      const text = proseOf(file);
      const titles = text.split('\n').filter((line) => line.startsWith('# ')).length;
      if (titles !== 1) wrong.push(`${file}: ${titles} titles`);
      for (const [link, target = '', anchor] of text.matchAll(/\]\(([^)#]*)(?:#([^)]*))?\)/g)) {
        if (/^[a-z]+:/.test(target)) continue;
        const full = target === '' ? file : path.posix.join(path.dirname(file), target);
        const isThere = fs.existsSync(path.join(root, full));
        const hasAnchor = isThere && (anchor === undefined || anchorsOf(full).includes(anchor));
        if (!hasAnchor) wrong.push(`${file}: dead link ${link}`);
      }
    }
    expect(wrong).toEqual([]);
  });

  it('documents have short lines and table cells, so that they read well as plain text', () => {
    const wrong = docs.flatMap((file) =>
      proseOf(file)
        .split('\n')
        .filter((line) => {
          if (!line.startsWith('|')) return line.length > LINE_MAX;
          return (
            line.split('|').some((cell) => cell.trim().length > CELL_MAX) && !isGenerated(file)
          );
        })
        .map((line) => `${file}: ${line.slice(0, 60)}`),
    );
    expect(wrong).toEqual([]);
  });

  it('every decision record states its context, decision and consequences', () => {
    const parts = ['Context', 'Decision', 'Consequences'];
    const missing = decisions.flatMap((file) =>
      parts
        .filter((part) => !read(file).includes(`\n\n**${part}.**`))
        .map((part) => `${file}: ${part}`),
    );
    expect(missing).toEqual([]);
  });

  it('the index lists every decision record by its title', () => {
    const entries = decisions.map(
      (file) => `- [${/^# (.+)/.exec(read(file))?.[1]}](${path.basename(file)})`,
    );
    expect(read('docs/internals/adr/README.md').match(/^- .+/gm)).toEqual(entries);
  });

  it('every source file that a document names exists', () => {
    const known = [...sources, ...tests, 'rolldown.config.ts', 'vitest.config.ts'];
    const wrong = docs.flatMap((file) =>
      [...proseOf(file).matchAll(/`([\w./-]+\.ts)`/g)].flatMap(([, name = '']) =>
        known.some((each) => `/${each}`.endsWith(`/${name}`)) ? [] : [`${file}: no ${name}`],
      ),
    );
    expect(wrong).toEqual([]);
  });

  it('every rule has one paragraph in the protocol document, and is cited in the code', () => {
    const rules = [...read(PROTOCOL).matchAll(RULE)].map(([, id = '']) => id);
    const headings = [...read(PROTOCOL).matchAll(/^### ([A-Z]+-\d+)$/gm)].map(([, id = '']) => id);
    expect(rules).toEqual([...new Set(headings)]);

    const families = [...new Set(rules.map((id) => id.replace(/-\d+$/, '')))].join('|');
    const ids = new RegExp(`\\b(?:${families})-\\d+\\b`, 'g');
    const idsIn = (files: readonly string[]): string[] => [
      ...new Set(files.flatMap((file) => read(file).match(ids) ?? [])),
    ];
    const used = idsIn([...sources, ...tests, ...stories, ...docs]);
    expect(used.filter((id) => !rules.includes(id))).toEqual([]);
    const inCode = idsIn(sources);
    expect(rules.filter((id) => !inCode.includes(id))).toEqual([]);
  });

  it('a rule is enforced only in the files that its paragraph names', () => {
    const wrong: string[] = [];
    for (const [, id = '', paragraph = ''] of read(PROTOCOL).matchAll(RULE)) {
      const mention = new RegExp(`\\b${id}\\b`);
      const mentioning = sources.filter(
        (file) => read(file).includes(id) && mention.test(read(file)),
      );
      const kept = paragraph.slice(paragraph.search(/\bKept\s/));
      const names = [...kept.matchAll(/`([\w./-]+\.ts)`/g)].map(([, name]) => `/${name}`);
      if (names.length === 0) wrong.push(`${id}: no file is named`);
      for (const name of names) {
        if (!mentioning.some((file) => `/${file}`.endsWith(name)))
          wrong.push(`${id}: not in ${name}`);
      }
      for (const file of mentioning) {
        const isKept = read(file).includes(`isBroken('${id}')`);
        const isNamed = names.some((name) => `/${file}`.endsWith(name));
        if (isKept && !isNamed) wrong.push(`${id}: also in ${file}`);
      }
    }
    expect(wrong).toEqual([]);
  });
});
