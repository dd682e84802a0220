/** Adds what a page of the console needs beside its script: its style sheet, the static files and license notices. */
import fs from 'node:fs';
import path from 'node:path';
import type { Plugin, RenderedChunk } from 'rolldown';

/** The libraries in the pages, with the style sheets that they need. */
const LIBRARIES: Readonly<Record<string, readonly string[]>> = {
  preact: [],
  uplot: ['dist/uPlot.min.css'],
};

const read = (...parts: string[]): string => fs.readFileSync(path.join(...parts), 'utf8');

function librariesIn({ moduleIds }: Pick<RenderedChunk, 'moduleIds'>): string[] {
  return Object.keys(LIBRARIES).filter((library) =>
    moduleIds.some((id) => path.normalize(id).includes(path.join('node_modules', library))),
  );
}

/** The licenses of the libraries require a notice in every copy. */
export function pageNotices(chunk: RenderedChunk): string {
  return librariesIn(chunk)
    .map((library) => `/*! Contains ${library}.\n${read('node_modules', library, 'LICENSE')}*/`)
    .join('\n');
}

/** `folder` has the sources of the pages. */
export function pageAssets(folder: string): Plugin {
  return {
    name: 'page-assets',
    generateBundle(_, bundle) {
      const emit = (fileName: string, source: string): void =>
        void this.emitFile({ type: 'asset', fileName, source });
      for (const script of Object.values(bundle).filter((file) => file.type === 'chunk')) {
        const sheets = [
          ...librariesIn(script).flatMap((library) =>
            (LIBRARIES[library] ?? []).map((file) => path.join('node_modules', library, file)),
          ),
          ...fs.globSync(`${folder}/style/*.css`).sort(),
        ];
        emit(`${script.name}.css`, sheets.map((file) => read(file)).join('\n'));
      }
      for (const name of ['index.html', 'icon.svg']) emit(name, read(folder, name));
    },
  };
}
