// Downloads the parts of the site that the first paint does not need.
import { readLesson } from "./learn/lesson.js";

/* global CODE, GROUP, LESSON_TEXT: file names, defined by scripts/site.mjs */

/** Shares one download between its callers. A failed download is tried again on the next call. */
function lazily(file, load) {
  let request;
  let failures = 0;
  // Browsers remember a failed import, so a retry needs another URL.
  return () =>
    (request ??= load(new URL(failures > 0 ? `${file}?retry=${failures}` : file, import.meta.url)).catch((error) => {
      request = undefined;
      failures++;
      throw error;
    }));
}

export const importGroup = lazily(GROUP, (url) => import(url));

export const importCode = lazily(CODE, (url) => import(url));

/** Resolves to all lessons. */
export const fetchLessons = lazily(LESSON_TEXT, async (url) => {
  const response = await fetch(url.pathname);
  if (!response.ok) throw new Error(`HTTP ${response.status}`);
  return (await response.json()).map(([id, text]) => readLesson(id, text));
});
