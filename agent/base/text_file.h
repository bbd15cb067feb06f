// Small text files: configuration, keyrings, tags.
#pragma once

#include <expected>
#include <string>
#include <string_view>

#include "io/file.h"

namespace starling::agent {

// An error as Go words it: "open PATH: no such file or directory". `error` is an errno.
std::unexpected<std::string> file_failure(std::string_view call, const std::string& path,
                                          int error);

// The whole file; errors as above. Bound: 16 MiB.
std::expected<std::string, std::string> read_text_file(const std::string& path);

// Gives the file this content. Written beside it with mode 0600 and renamed, so that a crash leaves
// the old or the new content. Where that cannot be, the file is overwritten where it is: a
// directory that we may not write, or a file that is mounted by itself.
std::expected<void, std::string> write_text_file(const std::string& path, std::string_view text);

// Where results go that take long: opened before the work begins, so that a wrong path costs none
// of it. Until write() the file keeps what it held. Move-only.
class ResultFile {
 public:
  // Errors as above.
  static std::expected<ResultFile, std::string> open(const std::string& path);
  // Once, at the end.
  std::expected<void, std::string> write(std::string_view text);

 private:
  ResultFile(std::string path, io::File file) : path_(std::move(path)), file_(std::move(file)) {}
  std::string path_;
  io::File file_;
};

// All of it, or errno says why not.
bool write_whole(int descriptor, std::string_view text);

bool file_exists(const std::string& path);

// The file that `path` leads to through links, so that it is replaced and not the link. It need not
// be there yet.
std::string behind_links(const std::string& path);
// A device, a pipe or a socket: no file of ours may take its place.
bool is_special_file(const std::string& path);

// Whether an errno of creating or renaming a file beside `path` says that the directory or the file
// is not to be changed that way, while its content may be.
bool only_in_place(int error);

// Gives the file at `path`, which may be open elsewhere, the content of `source`; an errno, or 0.
// A crash may leave parts of both.
int overwrite_file(const std::string& path, int source);

}  // namespace starling::agent
