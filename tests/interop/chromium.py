"""Drives headless Chromium through the DevTools protocol: JSON over two pipes (--remote-debugging-pipe), without a
WebDriver.

Not thread-safe. Background networking is disabled, so only the opened pages send requests. Each page records its requests
and errors.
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
RESPONSE_SECONDS = 60


class BrowserError(Exception):
    """A DevTools command failed or timed out, or the browser exited."""


def program():
    """Returns the path of the browser, or None."""
    return os.environ.get("CHROMIUM") or next(filter(None, map(shutil.which, NAMES)), None)


class Browser:
    """A browser process. As a context manager, it kills the process on exit."""

    def __init__(self, directory, binary=None, env=None, prefix=()):
        to_us, from_browser = os.pipe()
        to_browser, from_us = os.pipe()
        command = [
            *prefix,
            binary or program(),
            "--headless",
            "--remote-debugging-pipe",
            "--no-sandbox",
            "--disable-gpu",
            "--disable-dev-shm-usage",
            "--disable-background-networking",
            "--no-first-run",
            "--hide-scrollbars",
            f"--user-data-dir={directory}",
        ]
        # Chromium reads from descriptor 3 and writes to 4, so a shell redirects the two pipes there.
        script = 'exec "$@" 3<&%d 4>&%d' % (to_browser, from_browser)
        self._process = subprocess.Popen(
            ["bash", "-c", script, "-", *command],
            pass_fds=(to_browser, from_browser),
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            env={**os.environ, **(env or {})},
        )
        os.close(to_browser)
        os.close(from_browser)
        self._out, self._in = from_us, to_us
        self._request_id, self._buffer = 0, b""
        self.pages = {}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._process.kill()
        self._process.wait()
        os.close(self._out)
        os.close(self._in)

    def _message(self, deadline):
        while b"\0" not in self._buffer:
            if not select.select([self._in], [], [], max(0, deadline - time.monotonic()))[0]:
                return None
            data = os.read(self._in, 1 << 20)
            if not data:
                raise BrowserError("the browser exited")
            self._buffer += data
        text, self._buffer = self._buffer.split(b"\0", 1)
        return json.loads(text)

    def call(self, method, session=None, **parameters):
        """Sends a DevTools command and returns its result."""
        self._request_id += 1
        number = self._request_id
        os.write(
            self._out,
            json.dumps(
                {"id": number, "method": method, "params": parameters, **({"sessionId": session} if session else {})}
            ).encode()
            + b"\0",
        )
        deadline = time.monotonic() + RESPONSE_SECONDS
        while (message := self._message(deadline)) is not None:
            if message.get("id") == number:
                if "error" in message:
                    raise BrowserError(f"{method}: {message['error']['message']}")
                return message["result"]
            self._dispatch(message)
        raise BrowserError(f"{method}: no response")

    def listen(self, seconds):
        """Processes DevTools events for `seconds`."""
        deadline = time.monotonic() + seconds
        while (message := self._message(deadline)) is not None:
            self._dispatch(message)

    def _dispatch(self, message):
        if page := self.pages.get(message.get("sessionId")):
            page.on_event(message["method"], message["params"])

    def page(self, **viewport):
        return Page(self, **viewport)


class Page:
    """A tab in a separate browser context, which shares no storage with other tabs."""

    def __init__(self, browser, width=1280, height=800, scale=1, dark=False):
        self._browser = browser
        self.errors, self.requests = [], []
        context = browser.call("Target.createBrowserContext")["browserContextId"]
        target = browser.call("Target.createTarget", url="about:blank", browserContextId=context)["targetId"]
        self._session = browser.call("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        browser.pages[self._session] = self
        for domain in ("Page", "Runtime", "Log", "Network"):
            self.call(f"{domain}.enable")
        self.set_viewport(width, height, scale, dark)

    def call(self, method, **parameters):
        return self._browser.call(method, self._session, **parameters)

    def listen(self, seconds):
        self._browser.listen(seconds)

    def set_viewport(self, width, height, scale=1, dark=False):
        self.call(
            "Emulation.setDeviceMetricsOverride",
            width=width,
            height=height,
            deviceScaleFactor=scale,
            mobile=width < 600,
        )
        self.call(
            "Emulation.setEmulatedMedia",
            features=[{"name": "prefers-color-scheme", "value": "dark" if dark else "light"}],
        )

    def on_event(self, method, params):
        if method == "Network.requestWillBeSent":
            self.requests.append(params["request"]["url"])
        elif method == "Runtime.exceptionThrown":
            details = params["exceptionDetails"]
            self.errors.append(details.get("exception", {}).get("description") or details["text"])
        elif method == "Log.entryAdded" and params["entry"]["level"] == "error":
            self.errors.append(params["entry"]["text"] + " " + params["entry"].get("url", ""))
        elif method == "Runtime.consoleAPICalled" and params["type"] == "error":
            self.errors.append(str([one.get("value") for one in params["args"]]))

    def open(self, url):
        self.call("Page.navigate", url=url)
        self.wait("document.readyState !== 'loading' && location.href !== 'about:blank'")

    def run(self, script):
        """Evaluates a JavaScript expression and returns its value. Promises are awaited."""
        response = self.call("Runtime.evaluate", expression=script, returnByValue=True, awaitPromise=True)
        if "exceptionDetails" in response:
            raise BrowserError(f"{script}: {response['exceptionDetails']}")
        return response["result"].get("value")

    def wait(self, script, seconds=20, every=0.05):
        """Polls an expression until it is truthy and returns its value. Returns the last value on timeout."""
        deadline = time.monotonic() + seconds
        while not (value := self.run(script)) and time.monotonic() < deadline:
            self._browser.listen(every)
        return value

    def picture(self, path, full=False):
        """Saves a PNG of the viewport, or of the whole page if `full` is set."""
        data = self.call("Page.captureScreenshot", format="png", captureBeyondViewport=full)["data"]
        pathlib.Path(path).write_bytes(base64.b64decode(data))
