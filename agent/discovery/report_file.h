// The file in which the results of TTL checks survive a restart of the agent.
//
// It is a sequence of SavedReport records. Decoding returns views into the input.
#pragma once

#include "agent/base/event_loop.h"
#include "agent/config/services.h"
#include "io/storage/file_storage.h"
#include "node/state/saved_file.h"
#include "wire/fields.h"

namespace starling::agent {

struct SavedReport {
  std::string_view instance, check;  // ids
  std::string_view target;           // the instance's endpoint and process
  CheckStatus status{};
  std::uint64_t at_us = 0;  // wall-clock time of the report

  static constexpr const char* label = "saved_report";
  static void fields(auto& self, auto&& field) {
    field("instance", self.instance, field::Sized{});
    field("check", self.check, field::Sized{});
    field("target", self.target, field::Sized{});
    field("status", self.status, field::Number{.max = std::to_underlying(CheckStatus::critical)});
    field("at_us", self.at_us);
  }
};

struct SavedReports {
  Packed<SavedReport> reports;

  static constexpr const char* label = "saved_reports";
  static void fields(auto& self, auto&& field) { field("reports", self.reports, field::Records{}); }
};

// A node has no checks, so the file has a storage of its own. Control thread only.
class ReportFile {
 public:
  // An empty `path` disables the file. The references must outlive this object, and `loop` must not
  // run afterward.
  ReportFile(EventLoop& loop, Context& context, const std::string& path)
      : storage_({.handlers = path}, [this, &loop] { loop.post([this] { storage_.complete(); }); }),
        file_(context, &storage_, node::StateFile::handlers, "checks") {}
  // Waits for the last write, at most node::SavedFile::write_timeout.
  ~ReportFile() {
    file_.flush();
    storage_.finish(node::SavedFile::write_timeout);
  }

  // Does not wait for the disk. A failed write is logged and repeated.
  void save(std::string content) { file_.save(std::move(content)); }

 private:
  io::FileStorage storage_;
  node::SavedFile file_;
};

}  // namespace starling::agent
