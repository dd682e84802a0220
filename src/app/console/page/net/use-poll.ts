/** A hook that polls the server, one request at a time. Polling pauses while the page is hidden. */
import { useEffect, useRef, useState } from 'preact/hooks';
import { messageOf } from './requests.ts';

const AFTER_FAILURE_MS = 1000;

/**
 * Calls `ask` every `everyMs`, or pauses if that is undefined. A change of `topic` triggers an immediate request and
 * discards responses for the old topic. Returns the error message if the last request failed.
 */
export function usePoll<Answer>(
  ask: () => Promise<Answer>,
  onAnswer: (answer: Answer) => void,
  everyMs: number | undefined,
  topic?: unknown,
): string | undefined {
  const [failure, setFailure] = useState<string>();
  const latest = useRef({ ask, onAnswer });
  latest.current = { ask, onAnswer };
  const isVisible = useIsVisible();

  useEffect(() => {
    if (everyMs === undefined || !isVisible) return undefined;
    let isOver = false;
    let timer: number | undefined;
    const again = (): void => {
      const startMs = performance.now();
      latest.current.ask().then(
        (answer) => {
          if (isOver) return;
          // Back off from a slow server: wait at least as long as the request took.
          const tookMs = performance.now() - startMs;
          timer = setTimeout(again, Math.max(everyMs - tookMs, tookMs));
          setFailure(undefined);
          latest.current.onAnswer(answer);
        },
        (error: unknown) => {
          if (isOver) return;
          timer = setTimeout(again, Math.max(everyMs, AFTER_FAILURE_MS));
          setFailure(messageOf(error));
        },
      );
    };
    again();
    return () => {
      isOver = true;
      clearTimeout(timer);
    };
  }, [everyMs, isVisible, topic]);
  return failure;
}

function useIsVisible(): boolean {
  const [isVisible, setIsVisible] = useState(!document.hidden);
  useEffect(() => {
    const onChange = (): void => setIsVisible(!document.hidden);
    document.addEventListener('visibilitychange', onChange);
    return () => document.removeEventListener('visibilitychange', onChange);
  }, []);
  return isVisible;
}
