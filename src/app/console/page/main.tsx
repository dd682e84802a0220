/** The console's entry point in the browser. */
import { render } from 'preact';
import { App } from './app.tsx';
import { guardDoubleClicks } from './parts/double-clicks.ts';

guardDoubleClicks();
render(<App />, document.body);
