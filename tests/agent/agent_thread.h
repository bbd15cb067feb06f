// Test helper that runs an agent on its own thread, as `starling agent` would.
#pragma once

#include <atomic>
#include <mutex>
#include <ostream>
#include <streambuf>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include <gtest/gtest.h>

#include "agent/agent.h"
#include "tests/agent/timeouts.h"

namespace starling::agent {

// An output buffer that one thread can write while another reads it.
class PrintedText : public std::streambuf {
 public:
  std::string text() const {
    const std::lock_guard lock(mutex_);
    return text_;
  }
  void clear() {
    const std::lock_guard lock(mutex_);
    text_.clear();
  }

 protected:
  std::streamsize xsputn(const char* text, std::streamsize bytes) override {
    const std::lock_guard lock(mutex_);
    text_.append(text, static_cast<std::size_t>(bytes));
    return bytes;
  }
  int_type overflow(int_type character) override {
    const std::lock_guard lock(mutex_);
    if (!traits_type::eq_int_type(character, traits_type::eof())) {
      text_ += traits_type::to_char_type(character);
    }
    return traits_type::not_eof(character);
  }

 private:
  mutable std::mutex mutex_;
  std::string text_;  // guarded by mutex_
};

// The test must make the agent leave and then call finish().
class AgentThread {
 public:
  std::string bind, rpc;  // listen addresses
  int status = -1;        // valid only after finish()

  // Blocks until the agent has started and completed its initial join.
  explicit AgentThread(std::vector<std::string> arguments) {
    // Let the kernel pick the ports: a port that was free a moment ago may be taken by now.
    arguments.insert(arguments.begin(), {"-bind", "127.0.0.1:0", "-rpc-addr", "127.0.0.1:0"});
    thread_ = std::thread([this, arguments = std::move(arguments)] {
      // Retry, because the `local` profile gives a join only one second, which a loaded machine can
      // exceed.
      for (int tries = 0; tries < 5 && !started(); ++tries) {
        printed_.clear();
        run(arguments);
      }
      ended_ = true;
    });
    eventually([this] { return started() || ended_; });
    EXPECT_TRUE(started()) << printed_.text();
    bind = banner_value("Bind addr");
    rpc = banner_value("RPC addr");
  }
  AgentThread(const AgentThread&) = delete;
  AgentThread& operator=(const AgentThread&) = delete;

  bool running() const { return thread_.joinable(); }
  // Waits for the agent to exit and returns its complete output.
  std::string finish() {
    thread_.join();
    return printed_.text();
  }

 private:
  bool started() const {
    return printed_.text().find("Log data will now stream in") != std::string::npos;
  }
  // Returns the quoted value that follows `label` in the startup banner.
  std::string banner_value(std::string_view label) const {
    const std::string text = printed_.text(), start = std::string(label) + ": '";
    const std::size_t at = text.find(start);
    if (at == std::string::npos) return "";
    const std::size_t from = at + start.size();
    return text.substr(from, text.find('\'', from) - from);
  }
  void run(const std::vector<std::string>& arguments) {
    std::ostream out(&printed_);
    auto loaded = load_config(arguments);
    if (!loaded) {
      out << loaded.error().text;
      return;
    }
    // Disable RPC timeouts, so that a stalled test is not disconnected.
    loaded->config.rpc_handshake_timeout = {};
    loaded->config.rpc_request_timeout = {};
    loaded->config.rpc_stall_timeout = {};
    Agent agent(std::move(*loaded), arguments, out);
    status = agent.run();
    out << agent.start_error() << std::flush;
  }

  PrintedText printed_;
  std::atomic<bool> ended_ = false;
  std::thread thread_;
};

}  // namespace starling::agent
