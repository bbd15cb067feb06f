#include "node/state/saved_file.h"

#include "core/base/hash.h"

namespace starling::node {
namespace {

constexpr Duration file_check_interval = std::chrono::seconds(1);

}  // namespace

void SavedFile::save(std::string content, Done done) {
  wipe(std::as_writable_bytes(std::span(content_)));  // it may hold keys
  if (!enabled()) return done ? done({}) : void();
  content_ = std::move(content);
  ++latest_;
  if (done) waiting_.emplace_back(latest_, std::move(done));
  if (!writing()) write();
}

void SavedFile::when_saved(Done done) {
  pending() ? void(waiting_.emplace_back(latest_, std::move(done))) : done({});
}

bool SavedFile::has_saved(std::string_view content) const {
  return saved_ > 0 && saved_hash_ == hash_bytes(as_bytes(content), 0);
}

void SavedFile::flush() {
  if (pending() && (!writing() || submitted_ < latest_)) write();
}

void SavedFile::write() {
  ++writes_;
  submitted_ = latest_;
  write_started_ = context_.host.now();
  timer_.after(file_check_interval);
  const std::uint64_t hash = hash_bytes(as_bytes(content_), 0);
  storage_->submit(
      file_, FileOp::replace, content_, [this, hash, version = latest_](const std::string& error) {
        --writes_;
        if (!error.empty()) return fail(error);
        saved_ = version;
        saved_hash_ = hash;
        if (!std::exchange(fault_, {}).empty())
          context_.log.info("agent: Writing has resumed: file={}", storage_->path(file_));
        if (!pending()) wipe(std::as_writable_bytes(std::span(content_)));
        if (pending() && !writing()) write();
        complete(version, {});
      });
}

void SavedFile::on_timer() {
  if (!pending()) return;
  if (!writing()) return write();
  timer_.after(file_check_interval);
  if (context_.host.now() - write_started_ >= write_timeout)
    fail("write " + storage_->path(file_) + ": the disk does not respond");
}

void SavedFile::fail(const std::string& why) {
  ++errors_;
  const std::string text = member::format_text("Failed to write {} file: {}", what_, why);
  if (std::exchange(fault_, text) != text)
    context_.log.err("agent: {}; retrying, and a restart would lose the latest changes", text);
  complete(latest_, {ErrorCode::not_saved, text});
}

void SavedFile::complete(std::uint64_t version, const Error& error) {
  while (!waiting_.empty() && waiting_.front().first <= version) {
    const Done done = std::move(waiting_.front().second);
    waiting_.pop_front();
    done(error);
  }
}

void SavedFile::set_aside(std::string reason) {
  if (!enabled()) return;
  storage_->submit(file_, FileOp::set_aside, {}, [this, reason](const std::string& error) {
    const std::string& path = storage_->path(file_);
    if (error.empty())
      return context_.log.warn("agent: {}: file={} moved_to={}{}", reason, path, path,
                               set_aside_suffix);
    ++errors_;
    context_.log.err("agent: {}, and cannot keep a copy: {}", reason, error);
  });
}

}  // namespace starling::node
