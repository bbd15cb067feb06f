// Reads and writes small text files, such as configuration, keyring and tags files.
#pragma once

#include <expected>
#include <string>
#include <string_view>

#include "io/file.h"

namespace starling::io {

// Returns an error in Go's format: "open PATH: no such file or directory". `error` is an errno.
std::unexpected<std::string> file_failure(std::string_view call, const std::string& path,
                                          int error);

// Reads a whole file of at most `bytes_max`. Errors have the format of file_failure().
inline constexpr std::size_t text_file_bytes_max = 16U << 20;
std::expected<std::string, std::string> read_text_file(const std::string& path,
                                                       std::size_t bytes_max = text_file_bytes_max);
// Like read_text_file(), for standard input.
std::expected<std::string, std::string> read_standard_input();

// Replaces the file atomically: writes a temporary file from create_replacement() and renames it,
// so a crash leaves the old or the new content. Overwrites the file in place if its directory is
// not writable or the file is a mount point.
std::expected<void, std::string> write_text_file(const std::string& path, std::string_view text,
                                                 unsigned mode = 0600);

// The output file of a long-running command. It is opened before the work starts, so that a bad
// path fails early. The file keeps its old content until write(). Move-only.
class ResultFile {
 public:
  // Errors have the format of file_failure().
  static std::expected<ResultFile, std::string> open(const std::string& path);
  // Replaces the content. Call once.
  std::expected<void, std::string> write(std::string_view text);

 private:
  ResultFile(std::string path, File file) : path_(std::move(path)), file_(std::move(file)) {}
  std::string path_;
  File file_;
};

// Creates the new file `temporary`, for reading and appending. It has the mode of `target` and, as
// far as permitted, its owner and group; or `mode` if that is missing. Other users have access only
// if `mode` gives them any. Sets errno on failure.
File create_replacement(const std::string& temporary, const std::string& target, unsigned mode);
// Returns the path of a hidden file in the same directory: ".NAME" plus `ending`. A visible file
// could match a pattern such as "conf.d/*", or be the operator's own.
std::string hidden_beside(const std::string& path, std::string_view ending);

// Writes all of `text`. Returns false and sets errno on failure.
bool write_whole(int descriptor, std::string_view text);

// Makes the creation or renaming of `path` durable, where the file system supports that.
void sync_directory_of(const std::string& path);

bool file_exists(const std::string& path);

// Follows symbolic links in `path`, so that a write replaces the target and not the link. The
// target need not exist.
std::string resolve_symlinks(const std::string& path);
// Returns true for a device, pipe or socket, which must never be replaced by a regular file.
bool is_special_file(const std::string& path);

// Returns true if `error`, the errno from creating or renaming a temporary file, means that the
// target cannot be replaced but may still be writable in place.
bool requires_in_place_write(int error);

// Copies the content of `source` into the file at `path`, which may be open elsewhere. Returns 0 or
// an errno. A crash may leave a mix of old and new content.
int overwrite_file(const std::string& path, int source);

}  // namespace starling::io
