
// The run rewrites this file while it is in progress. Reload it, unless the reader has selected text.
setInterval(() => { if (!document.hidden && getSelection().isCollapsed) location.reload(); }, 5000);
