// Writes dist/NOTICES.txt: the license texts of the data files and of the bundled libraries.
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { write } from './build-modules.mjs';

/**
 * The files in `licenses`, by the words with which a data file names them. Each file says where its text comes from.
 * test/e2e/package.test.ts fails if a data file names any other license.
 */
const DATA_LICENSES = {
  'PostgreSQL License': 'postgresql.txt',
  'Unicode License': 'unicode.txt',
  'BSD 3-Clause License': 'snowball.txt',
  'RFC 3454': 'rfc-3454.txt',
  'Public domain': 'tz.txt',
};

/** `folders` are the shipped folders of dist, and `moduleIds` the paths of the modules in all bundles. */
export function buildNotices(dist, folders, moduleIds) {
  const sections = [
    'Quorate is licensed under the Apache License 2.0: see LICENSE. It contains the following works of others.',
    'DATA FILES\n\nThe scripts (*.cjs) contain copies of these files.',
    ...dataNotices(dist, folders),
    'LIBRARIES\n\nThe scripts, the folder lib and the console contain parts of these libraries.',
    ...libraryNotices(moduleIds),
  ];
  write(path.join(dist, 'NOTICES.txt'), sections.join('\n\n'));
}

function dataNotices(dist, folders) {
  const files = folders
    .flatMap((folder) =>
      readdirSync(path.join(dist, folder), { recursive: true }).map((name) =>
        path.join(folder, name).replaceAll(path.sep, '/'),
      ),
    )
    .filter((file) => /\/data\/[^/]+\.json$/.test(file))
    .sort()
    .map((file) => ({ file, ...JSON.parse(readFileSync(path.join(dist, file), 'utf8')) }));
  return Object.entries(DATA_LICENSES).map(([name, text]) => {
    const covered = files.filter(({ license }) => license.includes(name));
    const list = covered.map(({ file, source }) => `${file}\n  Source: ${source}`).join('\n');
    return [`==== ${name}`, list, licenseText(text)].join('\n\n');
  });
}

function licenseText(name) {
  return readFileSync(new URL(`licenses/${name}`, import.meta.url), 'utf8');
}

function libraryNotices(moduleIds) {
  const packages = moduleIds.flatMap(
    (file) => /^.*node_modules[\\/](?:@[^\\/]+[\\/])?[^\\/]+/.exec(file) ?? [],
  );
  return [...new Set(packages)].sort().map((dir) => {
    const manifest = JSON.parse(readFileSync(path.join(dir, 'package.json'), 'utf8'));
    return [`==== ${manifest.name} ${manifest.version}`, ...licencesIn(dir, manifest)].join('\n\n');
  });
}

/** Returns a package's license files, or else the license section of its README. */
function licencesIn(dir, manifest) {
  const read = (name) => readFileSync(path.join(dir, name), 'utf8');
  const files = readdirSync(dir).filter((name) => /^(licen[cs]e|notice)/i.test(name));
  if (files.length > 0) return files.map(read);
  // Some packages are published without a license file. Quorate's own has the text of this license.
  if (manifest.license === 'Apache-2.0') return ['Apache License 2.0: see LICENSE for the text.'];
  const section = /^#+ licen[cs]e[^]*/im.exec(read('README.md'));
  if (section === null)
    throw new Error(`${dir} has no license text to include with its bundled copy`);
  return section;
}
