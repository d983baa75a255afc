'use strict';
/* global Stage */
// Connects each lesson's slider and question to its runs.
for (const lesson of document.querySelectorAll('.lesson')) {
  const figures = [...lesson.querySelectorAll('figure')];
  const takes = figures.map((figure) => /** @type {HTMLElement} */ (figure.parentElement));
  const slider = /** @type {HTMLInputElement} */ (lesson.querySelector('.knob input'));
  const select = () => {
    takes.forEach((take, index) => take.toggleAttribute('hidden', index !== slider.valueAsNumber));
    const value = takes[slider.valueAsNumber].dataset.value ?? '';
    lesson.querySelector('output')?.replaceChildren(value);
    slider.setAttribute('aria-valuetext', value);
  };
  lesson.querySelector('.knob')?.removeAttribute('hidden');
  select();
  const stages = figures.map((figure) => new Stage(figure));
  const reveal = () => stages.forEach((stage) => stage.seek(Infinity));
  slider.addEventListener('input', () => {
    select();
    reveal();
  });
  lesson.querySelector('.right summary')?.addEventListener('click', reveal);
  addEventListener('beforeprint', reveal);
  document.addEventListener('panelchange', () => stages.forEach((stage) => stage.pause()));
}

// Each key clicks a control.
(() => {
  const [previous, next] = ['.tabs a:has(+ [aria-current=true])', '.tabs [aria-current=true] + a'];
  /** @param {string} name */
  const button = (name) => `.lesson:not([hidden]) .take:not([hidden]) button[name=${name}]`;
  /** @type {Record<string, string | undefined>} */
  const controls = { ArrowLeft: previous, ArrowRight: next, p: button('play'), j: button('step'), k: button('back') };

  document.addEventListener('keydown', (event) => {
    const movesSlider = event.target instanceof HTMLInputElement && event.key.startsWith('Arrow');
    const selector = controls[event.key];
    if (!selector || movesSlider || event.ctrlKey || event.metaKey || event.altKey) return;
    const control = document.querySelector(selector);
    if (!(control instanceof HTMLElement)) return;
    event.preventDefault();
    control.click();
  });
  // After a drag, the arrow keys should change the lesson again.
  for (const slider of document.querySelectorAll('input')) slider.addEventListener('pointerup', () => slider.blur());
  document.querySelector('.keys')?.removeAttribute('hidden');
})();
