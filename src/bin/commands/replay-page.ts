/**
 * Writes a simulator replay as a self-contained HTML file. Its Content Security Policy forbids all network requests.
 */
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { QuorateError } from '../../../base/errors.ts';
import type { PackedReplay } from '../../app/console/packed-replay.ts';
import { packReplay } from '../../app/console/packed-replay.ts';
import type { Replay } from '../../app/console/replay.ts';
import { packageRoot } from '../../app/host/package.ts';

interface Flags {
  readonly page?: string | undefined;
  readonly json?: boolean | undefined;
}

/**
 * Returns a function that outputs a replay, or undefined if the flags request none. Invalid flags throw here, before
 * the simulation runs.
 */
export function replayWriter({ page, json }: Flags): ((replay: Replay) => void) | undefined {
  if (json === true) {
    if (page !== undefined)
      throw new QuorateError('usage', '--page and --json cannot be used together');
    return (replay) => void process.stdout.write(JSON.stringify(packReplay(replay)));
  }
  if (page === undefined) return undefined;
  writing(page, () => tryWriting(page));
  const make = pageMaker();
  return (replay) => {
    const html = make(packReplay(replay));
    writing(page, () => fs.writeFileSync(page, html));
    const size = `${replay.steps.length} steps, ${Math.ceil(Buffer.byteLength(html) / 1000)} kB`;
    process.stdout.write(`${page}: ${size}\n`);
  };
}

/** Tests that the file is writable, without changing an existing file or leaving a new one behind. */
function tryWriting(file: string): void {
  const wasThere = fs.lstatSync(file, { throwIfNoEntry: false }) !== undefined;
  fs.appendFileSync(file, '');
  if (!wasThere) fs.rmSync(file);
}

function writing(file: string, write: () => void): void {
  try {
    write();
  } catch (error) {
    throw new QuorateError(
      'usage',
      `--page: "${file}" cannot be written: ${(error as Error).message}`,
    );
  }
}

function pageMaker(): (replay: PackedReplay) => string {
  const read = (name: string): string =>
    fs.readFileSync(path.join(packageRoot(), 'dist/src/app/console/page', name), 'utf8');
  const [script, style] = [read('replay.js'), read('replay.css')];
  const policy = `default-src 'none'; script-src ${hashOf(script)}; style-src ${hashOf(style)}; img-src data:`;
  return (replay) => `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="${policy}">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Quorate</title>
<link rel="icon" href="data:image/svg+xml,${encodeURIComponent(read('icon.svg'))}">
<style>${style}</style>
</head>
<body>
<noscript>This page needs JavaScript.</noscript>
<script type="application/json" id="replay">${escapeForScript(JSON.stringify(replay))}</script>
<script>${script}</script>
</body>
</html>
`;
}

/** Escapes `<`, so that the JSON cannot close its script element or open an HTML comment. */
function escapeForScript(json: string): string {
  return json.replaceAll('<', '\\u003c');
}

function hashOf(text: string): string {
  return `'sha256-${createHash('sha256').update(text).digest('base64')}'`;
}
