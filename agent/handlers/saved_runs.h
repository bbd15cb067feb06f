// The format of the file that holds the scripts that were still queued when the agent stopped.
//
// The file is a sequence of SavedRun records. Decoding returns views into the input. Any thread.
#pragma once

#include <cstdint>
#include <string_view>

#include "agent/handlers/event.h"
#include "wire/fields.h"

namespace starling::agent {

struct SavedRun {
  std::string_view command;
  // These fields of the HandlerEvent serve the log and the gaps.
  HandlerEvent::Kind kind{}, missed_kind{};
  std::uint64_t missed = 0;
  std::string_view name;
  std::string_view environment;  // from handler_environment(); a NUL ends each entry
  std::string_view input;

  static constexpr const char* label = "saved_run";
  static void fields(auto& self, auto&& field) {
    field("command", self.command, field::Sized{});
    field("kind", self.kind,
          field::Number{.max = std::to_underlying(HandlerEvent::Kind::incident)});
    field("missed_kind", self.missed_kind,
          field::Number{.max = std::to_underlying(HandlerEvent::Kind::query)});
    field("missed", self.missed, field::Varint{});
    field("name", self.name, field::Sized{});
    field("environment", self.environment, field::Sized{});
    field("input", self.input, field::Sized{});
  }
};

struct SavedRuns {
  Packed<SavedRun> runs;

  static constexpr const char* label = "saved_runs";
  static void fields(auto& self, auto&& field) { field("runs", self.runs, field::Records{}); }
};

}  // namespace starling::agent
