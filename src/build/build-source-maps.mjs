// Keeps source maps correct when the build edits code, and collects them in the one file that the package ships.
// source-lines.ts reads that file, and describes its format.
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { decode, encode } from '@jridgewell/sourcemap-codec';

/** Returns the code of a file, and its source map if it has one. */
export function readMapped(file) {
  const map = existsSync(`${file}.map`) ? JSON.parse(readFileSync(`${file}.map`, 'utf8')) : null;
  return { code: readFileSync(file, 'utf8'), map };
}

export function writeMapped(file, { code, map }) {
  writeFileSync(file, code);
  if (map) writeFileSync(`${file}.map`, JSON.stringify({ ...map, sourcesContent: undefined }));
}

/**
 * Replaces the matches of a global pattern, and moves the columns of the source map with the text that follows them.
 * Neither a match nor its replacement may contain a line break.
 */
export function replaced({ code, map }, pattern, replacementOf) {
  const editsByLine = new Map();
  let [line, lineStart] = [0, 0];
  const result = code.replace(pattern, (...match) => {
    const [old, text] = [match[0], replacementOf(...match)];
    if (old.includes('\n') || text.includes('\n')) throw new Error(`an edit spans lines: ${old}`);
    if (!map || text.length === old.length) return text;
    const offset = match.at(-2);
    for (let end; (end = code.indexOf('\n', lineStart)) !== -1 && end < offset; line++)
      lineStart = end + 1;
    if (!editsByLine.has(line)) editsByLine.set(line, []);
    const start = offset - lineStart;
    editsByLine.get(line).push({ start, oldLength: old.length, newLength: text.length });
    return text;
  });
  if (editsByLine.size === 0) return { code: result, map };
  // Generated columns restart in each line, and the other fields are differences. So a line can be edited alone.
  const lines = map.mappings.split(';');
  for (const [index, edits] of editsByLine) {
    const [segments] = decode(lines[index] ?? '');
    for (const segment of segments) segment[0] = movedColumn(segment[0], edits);
    lines[index] = encode([segments]);
  }
  return { code: result, map: { ...map, mappings: lines.join(';') } };
}

/** A column inside a replaced text stays inside its replacement. */
function movedColumn(column, edits) {
  let shift = 0;
  for (const { start, oldLength, newLength } of edits) {
    if (column < start + oldLength) return Math.min(column, start + newLength - 1) + shift;
    shift += newLength - oldLength;
  }
  return column + shift;
}

/** Puts one line before the code. */
export function withFirstLine(text, { code, map }) {
  return { code: `${text}\n${code}`, map: { ...map, mappings: `;${map.mappings}` } };
}

/** Collects the source maps in the given folders of dist. It must run after the last edit of their code. */
export async function buildSourceLines(dist, folders) {
  const { MAPS_FILE, SECTION_LINES, sectionKey } = await import(
    pathToFileURL(path.join(dist, 'src/app/host/source-lines.js')).href
  );
  const relative = (from, file) => path.relative(from, file).replaceAll(path.sep, '/');
  const sections = [];
  for (const folder of folders) {
    for (const name of readdirSync(path.join(dist, folder), { recursive: true })) {
      if (!/\.c?js\.map$/.test(name)) continue;
      const file = path.join(dist, folder, name);
      const map = JSON.parse(readFileSync(file, 'utf8'));
      const sources = map.sources.map((source) =>
        // `node_modules` can be a link to another directory, whose path must not be shipped.
        relative(path.dirname(dist), path.resolve(path.dirname(file), source)).replace(
          /^.*?(?=node_modules\/)/,
          '',
        ),
      );
      const lines = decode(map.mappings);
      for (let first = 0; first < lines.length; first += SECTION_LINES) {
        const section = lineMapOf(lines.slice(first, first + SECTION_LINES), sources);
        const key = sectionKey(relative(dist, file.slice(0, -'.map'.length)), first);
        sections.push(key + JSON.stringify(section));
      }
    }
  }
  writeFileSync(path.join(dist, MAPS_FILE), `${sections.join('')}\n`);
}

/** Returns a source map without source columns, which needs a segment only where the source line changes. */
function lineMapOf(lines, allSources) {
  const used = [];
  const kept = lines.map((segments) => {
    const changes = [];
    let last;
    for (const segment of segments) {
      if (segment.length === 1 || (segment[1] === last?.[1] && segment[2] === last[2])) continue;
      if (!used.includes(segment[1])) used.push(segment[1]);
      changes.push([last === undefined ? 0 : segment[0], used.indexOf(segment[1]), segment[2], 0]);
      last = segment;
    }
    return changes;
  });
  const sources = used.map((index) => allSources[index]);
  return { version: 3, sources, names: [], mappings: encode(kept) };
}
