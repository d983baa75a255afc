'use strict';
// The keys of the lessons page. Each one clicks a control.
(() => {
  const [previous, next] = ['.tabs a:has(+ [aria-current=true])', '.tabs [aria-current=true] + a'];
  /** @param {string} name */
  const button = (name) => `.lesson:not([hidden]) button[name=${name}]`;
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
