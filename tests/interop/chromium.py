"""A headless Chromium over its own pipe (--remote-debugging-pipe): JSON through two descriptors, no driver in between.

Used by one thread. The browser asks nobody but the pages it is told to open; what they ask for, and what goes wrong in
them, is noted.
"""
import base64
import json
import os
import pathlib
import select
import shutil
import subprocess
import time

NAMES = ("chromium-headless-shell", "chromium", "google-chrome")
ANSWER_SECONDS = 60


class Broken(Exception):
    """The browser did not do what it was asked."""


def program():
    """The browser's path, or None."""
    return os.environ.get("CHROMIUM") or next(filter(None, map(shutil.which, NAMES)), None)


class Browser:
    """The process. A context manager."""

    def __init__(self, directory, binary=None, env=None, prefix=()):
        to_us, from_browser = os.pipe()
        to_browser, from_us = os.pipe()
        command = [*prefix, binary or program(), "--headless", "--remote-debugging-pipe", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage",
                   "--disable-background-networking", "--no-first-run", "--hide-scrollbars", f"--user-data-dir={directory}"]
        # It reads from descriptor 3 and writes to 4, by way of two that no other file has.
        script = 'exec "$@" 3<&%d 4>&%d' % (to_browser, from_browser)
        self._process = subprocess.Popen(["bash", "-c", script, "-", *command], pass_fds=(to_browser, from_browser),
                                         stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, env={**os.environ, **(env or {})})
        os.close(to_browser)
        os.close(from_browser)
        self._out, self._in = from_us, to_us
        self._number, self._rest = 0, b""
        self.pages = {}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._process.kill()
        self._process.wait()
        os.close(self._out)
        os.close(self._in)

    def _message(self, deadline):
        while b"\0" not in self._rest:
            if not select.select([self._in], [], [], max(0, deadline - time.monotonic()))[0]:
                return None
            data = os.read(self._in, 1 << 20)
            if not data:
                raise Broken("the browser has ended")
            self._rest += data
        text, self._rest = self._rest.split(b"\0", 1)
        return json.loads(text)

    def call(self, method, session=None, **parameters):
        """What the browser answers."""
        self._number += 1
        number = self._number
        os.write(self._out, json.dumps({"id": number, "method": method, "params": parameters, **({"sessionId": session} if session else {})}).encode() + b"\0")
        deadline = time.monotonic() + ANSWER_SECONDS
        while (message := self._message(deadline)) is not None:
            if message.get("id") == number:
                if "error" in message:
                    raise Broken(f"{method}: {message['error']['message']}")
                return message["result"]
            self._note(message)
        raise Broken(f"{method}: no answer")

    def listen(self, seconds):
        """Takes note of what happens for so long."""
        deadline = time.monotonic() + seconds
        while (message := self._message(deadline)) is not None:
            self._note(message)

    def _note(self, message):
        if page := self.pages.get(message.get("sessionId")):
            page.note(message["method"], message["params"])

    def page(self, **look):
        return Page(self, **look)


class Page:
    """A tab of its own, without what others have kept."""

    def __init__(self, browser, width=1280, height=800, scale=1, dark=False):
        self._browser = browser
        self.errors, self.requests = [], []
        context = browser.call("Target.createBrowserContext")["browserContextId"]
        target = browser.call("Target.createTarget", url="about:blank", browserContextId=context)["targetId"]
        self._session = browser.call("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        browser.pages[self._session] = self
        for domain in ("Page", "Runtime", "Log", "Network"):
            self.call(f"{domain}.enable")
        self.look(width, height, scale, dark)

    def call(self, method, **parameters):
        return self._browser.call(method, self._session, **parameters)

    def listen(self, seconds):
        self._browser.listen(seconds)

    def look(self, width, height, scale=1, dark=False):
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=scale, mobile=width < 600)
        self.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": "dark" if dark else "light"}])

    def note(self, method, what):
        if method == "Network.requestWillBeSent":
            self.requests.append(what["request"]["url"])
        elif method == "Runtime.exceptionThrown":
            details = what["exceptionDetails"]
            self.errors.append(details.get("exception", {}).get("description") or details["text"])
        elif method == "Log.entryAdded" and what["entry"]["level"] == "error":
            self.errors.append(what["entry"]["text"] + " " + what["entry"].get("url", ""))
        elif method == "Runtime.consoleAPICalled" and what["type"] == "error":
            self.errors.append(str([one.get("value") for one in what["args"]]))

    def open(self, url):
        self.call("Page.navigate", url=url)
        self.wait("document.readyState !== 'loading' && location.href !== 'about:blank'")

    def run(self, script):
        """The value of a JavaScript expression; promises are awaited."""
        answer = self.call("Runtime.evaluate", expression=script, returnByValue=True, awaitPromise=True)
        if "exceptionDetails" in answer:
            raise Broken(f"{script}: {answer['exceptionDetails']}")
        return answer["result"].get("value")

    def wait(self, script, seconds=20, every=0.05):
        """The expression's value as soon as it is true; its last value when the time is over."""
        deadline = time.monotonic() + seconds
        while not (value := self.run(script)) and time.monotonic() < deadline:
            self._browser.listen(every)
        return value

    def picture(self, path, full=False):
        """A PNG of what is seen, or of the whole page."""
        data = self.call("Page.captureScreenshot", format="png", captureBeyondViewport=full)["data"]
        pathlib.Path(path).write_bytes(base64.b64decode(data))
