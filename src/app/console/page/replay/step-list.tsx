/**
 * A clickable list of a replay's steps. It has all steps of a short replay, and only the marked steps of a long one.
 */
import { useEffect, useRef } from 'preact/hooks';
import { Panel } from '../parts/panel.tsx';
import type { Place } from './controls.tsx';
import { secondsOf } from './controls.tsx';

const ALL_UP_TO = 30;

export function StepList({ steps, at, onGo }: Place) {
  const list = useRef<HTMLOListElement>(null);
  const listed = steps
    .map((step, place) => ({ step, place }))
    .filter(({ step, place }) => steps.length <= ALL_UP_TO || place === 0 || step.mark);
  const current = listed.findLastIndex(({ place }) => place <= at);

  // Center the current step by scrolling only the list, not the page.
  useEffect(() => {
    const box = list.current;
    const item = box?.children[current];
    if (box && item instanceof HTMLElement) box.scrollTop = item.offsetTop - box.clientHeight / 2;
  }, [current]);

  return (
    <Panel title="Steps" name="steps">
      <ol ref={list}>
        {listed.map(({ step: { caption, mark, atMs }, place }, i) => (
          <li key={place} class={mark}>
            <button
              title={caption}
              tabIndex={i === current ? 0 : -1}
              aria-current={i === current ? 'step' : undefined}
              onClick={() => onGo(place)}
            >
              <span class="faint">{atMs === undefined ? place + 1 : secondsOf(atMs)}</span>{' '}
              {caption}
            </button>
          </li>
        ))}
      </ol>
    </Panel>
  );
}
