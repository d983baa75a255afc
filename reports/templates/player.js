'use strict';
// Plays, pauses and steps the timeline of each lesson. Times are in microseconds of the run.
(() => {
  /** The time that playing takes to cross a timeline, and to dwell on each step. */
  const [CROSSING_MS, DWELL_MS] = [6000, 700];

  /**
   * Hides the marks that begin after `time`, and veils the rest of those that have begun.
   * @param {SVGSVGElement} svg
   * @param {number} time
   */
  const drawUntil = (svg, time) => {
    const [from, to, left, right] = ['from', 'to', 'left', 'right'].map((name) => Number(svg.dataset[name]));
    const x = left + ((time - from) / (to - from)) * (right - left);
    for (const mark of svg.querySelectorAll('[data-a]:not(.time)')) {
      const begins = Number(mark.getAttribute(mark.matches('.message') ? 'data-b' : 'data-a'));
      mark.setAttribute('visibility', begins <= time ? 'visible' : 'hidden');
    }
    const cursor = svg.querySelector('.cursor');
    for (const name of ['x1', 'x2']) cursor?.setAttribute(name, String(x));
    cursor?.setAttribute('visibility', time < to ? 'visible' : 'hidden');
    const veil = svg.querySelector('.veil') ?? svg.insertBefore(document.createElementNS(svg.namespaceURI, 'rect'), cursor);
    const attributes = { class: 'veil', x, width: Math.max(0, right - x), height: cursor?.getAttribute('y2') };
    for (const [name, value] of Object.entries(attributes)) veil.setAttribute(name, String(value));
  };

  /** @param {Element} lesson */
  const attach = (lesson) => {
    const [back, play, step] = lesson.querySelectorAll('button');
    /** @type {SVGSVGElement[]} */
    let pictures = [];
    /** @type {HTMLElement[]} One for each step, then the outcome. */
    let captions = [];
    let [index, time, frame] = [0, 0, 0];

    /** @param {number} at */
    const timeOf = (at) => Number(captions[at].dataset.at ?? pictures[0].dataset.to);
    const isOver = () => index === captions.length - 1;
    const draw = () => pictures.forEach((svg) => drawUntil(svg, time));

    /** @param {number} to */
    const show = (to) => {
      index = Math.max(0, Math.min(captions.length - 1, to));
      time = timeOf(index);
      captions.forEach((caption, at) => { caption.hidden = at !== index; });
      draw();
    };

    const pause = () => {
      cancelAnimationFrame(frame);
      frame = 0;
      play.textContent = 'Play';
    };

    /** @param {number} to */
    const jump = (to) => {
      pause();
      show(to);
    };

    const start = () => {
      if (isOver()) show(0);
      const speed = (Number(pictures[0].dataset.to) - Number(pictures[0].dataset.from)) / CROSSING_MS;
      let movesFrom = performance.now();
      /** @param {number} now */
      const tick = (now) => {
        if (isOver()) return pause();
        frame = requestAnimationFrame(tick);
        if (now < movesFrom) return;
        time += (now - movesFrom) * speed;
        movesFrom = now;
        if (time < timeOf(index + 1)) return draw();
        show(index + 1);
        movesFrom += DWELL_MS;
      };
      play.textContent = 'Pause';
      frame = requestAnimationFrame(tick);
    };

    /** Switches to the run that the slider selects, and shows all of it. */
    const load = () => {
      const figure = lesson.querySelector('figure:not([hidden])') ?? lesson;
      pictures = [...figure.querySelectorAll('svg')];
      captions = [...figure.querySelectorAll('p')];
      jump(Infinity);
    };

    back.addEventListener('click', () => jump(index - 1));
    step.addEventListener('click', () => jump(index + 1));
    play.addEventListener('click', () => (frame ? pause() : start()));
    lesson.addEventListener('input', load);
    lesson.querySelector('.right summary')?.addEventListener('click', () => jump(Infinity));
    document.addEventListener('panelchange', pause);
    addEventListener('beforeprint', () => jump(Infinity));

    lesson.querySelector('.controls')?.removeAttribute('hidden');
    load();
    const asked = captions.findIndex((caption) => caption.matches('.asked'));
    if (asked >= 0) show(asked);
  };

  document.querySelectorAll('.lesson').forEach(attach);
})();
